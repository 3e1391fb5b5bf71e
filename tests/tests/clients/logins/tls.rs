//! The TLS versions and ciphers that a listener accepts.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;

use sapwood_tests::peers::python_packages;
use sapwood_tests::process::{CmdOutput, run};

use super::secured::Secured;

const LIMIT: Duration = Duration::from_secs(120);
const ALERT: u8 = 21;
const HANDSHAKE: u8 = 22;
/// RFC 5246, section 7.2.2: none of the client's ciphers is acceptable.
const HANDSHAKE_FAILURE: u8 = 40;

#[test]
fn only_tls_1_2_and_1_3_are_accepted() {
    let secured = Secured::start();
    let openssl = |options: &[&str]| {
        let mut openssl = Command::new("openssl");
        openssl.args(["s_client", "-connect", secured.address("SASL_SSL"), "-verify_return_error"]);
        openssl.args(["-CAfile", &secured.authority()]).args(options);
        CmdOutput::by(&mut openssl).expect("openssl runs")
    };
    for (version, name) in [("-tls1_2", "TLSv1.2"), ("-tls1_3", "TLSv1.3")] {
        let handshake = openssl(&[version]);
        assert_eq!(handshake.code, Some(0), "{handshake:?}");
        assert!(handshake.out.contains(&format!("New, {name}, Cipher is ")), "{handshake:?}");
    }
    for version in ["-tls1", "-tls1_1"] {
        // At its default security level, OpenSSL would not even try.
        let refused = openssl(&[version, "-cipher", "ALL:@SECLEVEL=0"]);
        assert!(refused.err.contains("SSL alert number"), "{version}: {refused:?}");
    }
}

/// `sslyze` looks for weak versions, ciphers and curves, and for known attacks, and compares the
/// results with Mozilla's recommendation.
#[test]
fn sslyze_finds_no_weakness() {
    let scanner = python_packages("sslyze", &["sslyze==7.1.0"]).expect("sslyze");
    let secured = Secured::start();
    let mut sslyze = Command::new("python3");
    sslyze.env("PYTHONPATH", scanner).args(["-m", "sslyze", "--tls_config", "intermediate"]);
    let address = secured.address("SASL_SSL").replace("127.0.0.1", "localhost");
    sslyze.args(["--certinfo_ca_file", &secured.authority(), &address]);
    let (_, output) = run("sslyze", &mut sslyze, LIMIT).expect("sslyze runs");
    let (_, rating) = output.split_once("COMPLIANCE AGAINST TLS CONFIGURATION").expect("a rating");
    // The certificate authority, not the broker, decides what the certificate contains.
    let weaknesses = rating.lines().filter(|line| line.trim().starts_with("* "));
    let weaknesses: Vec<_> = weaknesses.filter(|line| !line.contains("certificate_")).collect();
    assert!(weaknesses.is_empty(), "{output}");
    // An aborted scan lists no weakness either, but has no verdict.
    assert!(rating.contains("Compliant.") || rating.contains("Not compliant."), "{output}");
}

/// Connects with TLS 1.2 and this cipher only. Returns the type of the response record, and the
/// description if it is an alert.
///
/// The hello message is written by hand because current OpenSSL versions lack the weakest ciphers.
fn try_cipher(secured: &Secured, cipher: u16) -> (u8, u8) {
    let extensions: [&[u8]; 3] = [
        &[0, 10, 0, 6, 0, 4, 0, 23, 0, 24], // groups: secp256r1, secp384r1
        &[0, 11, 0, 2, 1, 0],               // points: uncompressed
        &[0, 13, 0, 6, 0, 4, 4, 3, 5, 3],   // signatures: ECDSA with SHA-256, SHA-384
    ];
    let extensions = extensions.concat();
    let length = |bytes: &[u8]| u8::try_from(bytes.len()).expect("a short hello");
    let hello = [
        &[3, 3][..],
        &[7; 32], // should be random
        &[0],     // no session
        &[0, 2],
        &cipher.to_be_bytes(),
        &[1, 0], // no compression
        &[0, length(&extensions)],
        &extensions,
    ];
    let hello = hello.concat();
    let message = [&[1, 0, 0, length(&hello)][..], &hello].concat();
    let record = [&[HANDSHAKE, 3, 1, 0, length(&message)][..], &message].concat();
    let mut stream = TcpStream::connect(secured.address("SASL_SSL")).expect("the broker accepts");
    stream.write_all(&record).expect("the ClientHello is sent");
    let mut found = [0; 7];
    stream.read_exact(&mut found).expect("an answer");
    (found[0], found[6])
}

#[test]
fn weak_ciphers_are_refused() {
    let secured = Secured::start();
    // ECDHE-ECDSA-AES128-GCM-SHA256 is accepted, so the hello message is valid.
    assert_eq!(try_cipher(&secured, 0xC02B).0, HANDSHAKE);
    for (name, cipher) in [
        ("RC4", 0xC007),
        ("RC4, without ECDHE", 0x0005),
        ("3DES", 0xC008),
        ("3DES, without ECDHE", 0x000A),
        ("export", 0x0003),
        ("no encryption", 0xC006),
        ("no encryption, without ECDHE", 0x0002),
        ("anonymous", 0xC018),
        ("CBC", 0xC009),
        ("RSA without forward secrecy", 0x009C),
    ] {
        assert_eq!(try_cipher(&secured, cipher), (ALERT, HANDSHAKE_FAILURE), "{name}");
    }
}
