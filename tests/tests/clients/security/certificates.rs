//! Keys and certificates as OpenSSL and older guides create them.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;

use sapwood_tests::authority::{Authority, text};
use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::fixtures::listeners::{add_tls, start_with_tls};
use sapwood_tests::fixtures::logins::with;
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, run_checked};
use tempfile::TempDir;

use super::LIMIT;

/// A directory with an authority (`ca.pem`) and a key (`key.pem`) that OpenSSL has created.
struct OpenSsl(TempDir);

impl OpenSsl {
    fn new() -> Self {
        let openssl = Self(TempDir::new().expect("a directory"));
        openssl.run("genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out key.pem");
        openssl.run("genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out ca.key");
        openssl.run("req -x509 -key ca.key -subj /CN=authority -out ca.pem");
        openssl
    }

    fn run(&self, words: &str) {
        let mut command = Command::new("openssl");
        run_checked("openssl", command.current_dir(self.0.path()).args(words.split(' ')), LIMIT)
            .expect(words);
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Returns a file with the key and a certificate for it. Without an extension, the certificate
    /// has X.509 version 1.
    fn sign(&self, subject: &str, extension: Option<&str>) -> PathBuf {
        self.run(&format!("req -new -key key.pem -subj {subject} -out request"));
        let sign = "-in request -CA ca.pem -CAkey ca.key -out certificate.pem";
        if let Some(extension) = extension {
            fs::write(self.path("extensions"), extension).expect("a file");
            self.run(&format!("x509 -req {sign} -extfile extensions"));
        } else if Self::has_option_for_version_1() {
            self.run(&format!("req -x509v1 {sign} -config /dev/null"));
        } else {
            self.run(&format!("x509 -req {sign}"));
        }
        self.with_certificate("key.pem")
    }

    /// Since OpenSSL 3.2, an X.509 version 1 certificate has to be requested explicitly, with
    /// `-x509v1`.
    fn has_option_for_version_1() -> bool {
        let help =
            CmdOutput::by(Command::new("openssl").args(["req", "-help"])).expect("openssl runs");
        (help.out + &help.err).contains("-x509v1")
    }

    /// Returns a file with this key and the latest certificate.
    fn with_certificate(&self, key: &str) -> PathBuf {
        let parts = [key, "certificate.pem"].map(|name| fs::read(self.path(name)).expect(name));
        fs::write(self.path("store.pem"), parts.concat()).expect("a file");
        self.path("store.pem")
    }
}

/// Runs `check-config` for a broker with a TLS listener. If the check fails, starting the broker
/// must fail for the same reason.
fn check(key_store: &Path, change: impl FnOnce(&mut Properties)) -> CmdOutput {
    let dir = TempDir::new().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    add_tls(&mut properties, key_store);
    change(&mut properties);
    let file = text(&properties.write().expect("the settings"));
    let checked = CmdOutput::by_sapwood(&["server", "check-config", &file]).expect("sapwood runs");
    if checked.code != Some(0) {
        let started =
            CmdOutput::by_sapwood(&["server", "start", "--config", &file]).expect("sapwood runs");
        let reason = checked.err.lines().find_map(|line| line.strip_prefix("  why: "));
        assert!(
            reason.is_some_and(|reason| started.err.contains(reason)),
            "{checked:?} {started:?}"
        );
        assert_eq!((checked.code, started.code), (Some(2), Some(2)));
    }
    checked
}

#[test]
fn a_key_with_an_unsupported_cipher_is_refused_with_a_command_that_converts_it() {
    let openssl = OpenSsl::new();
    openssl.sign("/CN=broker", Some("subjectAltName=IP:127.0.0.1"));
    let check = |key: &str| {
        check(&openssl.with_certificate(key), |properties| {
            properties.set("ssl.key.password", "secret");
        })
    };
    for (encrypt, name) in [
        ("pkcs8 -topk8 -v1 PBE-SHA1-3DES", "PBE-SHA1-3DES"),
        ("pkcs8 -topk8 -v2 des3", "DES-EDE3-CBC"),
        ("ec -aes256", "DEK-Info"),
    ] {
        openssl.run(&format!("{encrypt} -in key.pem -out OLD -passout pass:secret"));
        let refused = check("OLD");
        assert!(refused.code == Some(2) && refused.err.contains(name), "{refused:?}");
        let convert = refused.err.lines().find_map(|line| line.split_once("convert it: openssl "));
        let (_, convert) = convert.expect("a command");
        openssl.run(&format!("{convert} -passin pass:secret -passout pass:secret"));
        assert_eq!(check("NEW").code, Some(0), "{name}");
    }
}

#[test]
fn a_certificate_that_other_nodes_would_reject_prevents_the_start() {
    let openssl = OpenSsl::new();
    let in_a_cluster = |properties: &mut Properties| {
        properties
            .set("default.replication.factor", "2")
            .set("inter.broker.listener.name", "SSL")
            .set("ssl.truststore.location", &text(&openssl.path("ca.pem")))
            .set("controller.quorum.bootstrap.servers", "127.0.0.1:1,127.0.0.1:2");
    };
    for (extension, reason) in [
        ("basicConstraints=CA:FALSE", "a host name in the CN is not accepted"),
        ("subjectAltName=DNS:elsewhere", "its certificate is for another host"),
    ] {
        let key_store = openssl.sign("/CN=127.0.0.1", Some(extension));
        let refused = check(&key_store, in_a_cluster);
        assert!(refused.code == Some(2) && refused.err.contains(reason), "{refused:?}");
        let for_clients = check(&key_store, |_| {});
        assert!(for_clients.code == Some(0) && for_clients.err.contains(reason), "{for_clients:?}");
        let unchecked = check(&key_store, |properties| {
            in_a_cluster(properties);
            properties.set("ssl.endpoint.identification.algorithm", "");
        });
        assert_eq!((unchecked.code, unchecked.err.as_str()), (Some(0), ""));
    }
}

#[test]
fn a_brokers_own_certificate_of_version_1_is_refused_with_the_reason() {
    const WHY: &str = "its certificate is not X.509 version 3";
    let openssl = OpenSsl::new();
    let refused = check(&openssl.sign("/CN=ada", None), |_| {});
    assert!(refused.code == Some(2) && refused.err.contains(WHY), "{refused:?}");
}

#[test]
fn the_principal_of_a_certificate_is_the_same_as_in_kafka() {
    let openssl = OpenSsl::new();
    let authority = Authority::new("ours").expect("an authority");
    let (_broker, address) = start_with_tls(&authority, |properties| {
        properties
            .set("ssl.client.auth", "required")
            .set("ssl.truststore.location", &text(&openssl.path("ca.pem")))
            .set("ssl.principal.mapping.rules", "RULE:^CN=(.*),O=ours$/$1/L , DEFAULT")
            .set("authorizer.class.name", AUTHORIZER)
            .set(
                "super.users",
                "User:bob;User:1.2.840.113549.1.9.1=#1603614062,2.5.4.5=#130137,CN=ada",
            );
    });
    for (subject, code) in
        [("/CN=ada/serialNumber=7/emailAddress=a@b", 0), ("/O=ours/CN=Bob", 0), ("/CN=ada", 4)]
    {
        let key_store = openssl.sign(subject, Some("basicConstraints=CA:FALSE"));
        let settings = [
            format!("bootstrap.servers={address}"),
            "security.protocol=SSL".into(),
            format!("ssl.ca.location={}", text(&authority.certificate())),
            format!("ssl.keystore.location={}", text(&key_store)),
        ];
        let output = with(&settings, &["acl", "list"]);
        assert_eq!(output.code, Some(code), "{subject}: {output:?}");
    }
}

/// The Java client used to mistake the TLS alert for the length of a response, and ran out of
/// memory.
#[test]
fn plain_text_on_a_tls_listener_gets_no_alert() {
    let (_broker, address) = start_with_tls(&Authority::new("ours").expect("an authority"), |_| {});
    let mut stream = TcpStream::connect(address).expect("a connection");
    stream.set_read_timeout(Some(LIMIT)).expect("a timeout");
    let api_versions = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff];
    stream.write_all(&api_versions).expect("the request is sent");
    let mut response = Vec::new();
    stream.read_to_end(&mut response).expect("the broker closes the connection");
    assert_eq!(response, [0u8; 0]);
}

#[test]
fn check_config_and_doctor_warn_of_a_certificate_that_expires_within_a_month() {
    let openssl = OpenSsl::new();
    openssl.sign("/CN=broker", Some("subjectAltName=IP:127.0.0.1"));
    let trusted = format!("ssl.ca.location={}", text(&openssl.path("ca.pem")));
    for (days, is_warned) in [(90, false), (10, true)] {
        let sign = "x509 -req -in request -CA ca.pem -CAkey ca.key -extfile extensions";
        openssl.run(&format!("{sign} -days {days} -out certificate.pem"));
        let key_store = openssl.with_certificate("key.pem");
        let checked = check(&key_store, |_| ());
        assert_eq!(checked.code, Some(0), "{checked:?}");
        let mut address = String::new();
        let broker = Sapwood::start_with(|properties| address = add_tls(properties, &key_store));
        let _broker = broker.expect("a broker");
        let words = ["doctor", "-b", &address, "-X", "security.protocol=SSL", "-X", &trusted];
        let doctor = CmdOutput::by_sapwood(&words).expect("sapwood runs");
        assert!(doctor.out.contains("responds at its advertised address"), "{doctor:?}");
        for printed in [checked.err, doctor.out] {
            assert_eq!(printed.contains("the certificate expires in"), is_warned, "{printed}");
        }
    }
}
