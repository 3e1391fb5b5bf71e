//! Links whose source requires TLS, with a private certificate authority.

use std::fs;
use std::path::Path;

use protocol::link::{DefineLink, LinkSetting, LinkSpec};
use sapwood_tests::authority::{Authority, text};
use sapwood_tests::fixtures::listeners::{MODULE, add, key_store, start_with_tls};
use sapwood_tests::process::{CmdOutput, Sapwood, run_sapwood, write_numbers};
use sapwood_tests::raw_client::RawClient;

use super::{PASSWORD, WIDER, assert_no_file_has, await_output, await_text, run};

fn start_target() -> Sapwood {
    let broker = Sapwood::start_with(|properties| {
        properties.set("password.encoder.secret", "a long random text").set(WIDER, "true");
    });
    broker.expect("a broker")
}

/// Starts a source with a listener for SASL_SSL, and writes the client settings for that listener
/// to `file`.
fn start_source(authority: &Authority, file: &Path) -> Sapwood {
    let identity = authority.sign("broker", &["127.0.0.1"]).expect("a certificate");
    let mut address = String::new();
    let source = Sapwood::start_with(|properties| {
        address = add(properties, "SASL_SSL");
        let users = format!("{MODULE} user_link=\"{PASSWORD}\";");
        properties
            .set("ssl.keystore.location", &text(&identity))
            .set("sasl.enabled.mechanisms", "PLAIN")
            .set("listener.name.sasl_ssl.plain.sasl.jaas.config", &users);
    });
    let settings = format!(
        "bootstrap.servers={address}\nsecurity.protocol=SASL_SSL\nssl.truststore.location={}\n\
         sasl.mechanism=PLAIN\nsasl.username=link\nsasl.password={PASSWORD}\n",
        text(&authority.certificate())
    );
    fs::write(file, settings).expect("a file");
    let source = source.expect("a source");
    run(&source, "topic create orders");
    write_numbers(&source.address().to_string(), "orders", 0..3).expect("records");
    source
}

fn numbers(lines: &str) -> Vec<usize> {
    let mut numbers: Vec<usize> =
        lines.lines().map(|line| line.parse().expect("a number")).collect();
    numbers.sort_unstable();
    numbers
}

/// Waits until the topic has each number below `count` once.
fn await_numbers(broker: &Sapwood, count: usize) {
    let has_all = |lines: &str| numbers(lines).into_iter().eq(0..count);
    await_output(broker, "topic consume orders -o start -e -q", has_all);
}

#[test]
fn a_link_copies_over_tls_only_if_it_trusts_the_authority_of_the_source() {
    let dir = tempfile::tempdir().expect("a directory");
    let authority = Authority::new("ours").expect("an authority");
    let file = dir.path().join("link");
    let _source = start_source(&authority, &file);
    let target = start_target();
    let plan = CmdOutput::by_sapwood(&["migrate", "--command-config", &text(&file)]);
    assert!(plan.expect("sapwood runs").out.contains("needs password.encoder.secret"));

    let create = format!("link create old --source-config {}", text(&file));
    // Regression test: an authority with the same name, as from `sapwood server secure`, caused the
    // error "BadSignature".
    for name in ["others", "ours"] {
        let wrong = Authority::new(name).expect("an authority");
        let create =
            format!("{create} --source-setting ssl.ca.location={}", text(&wrong.certificate()));
        let refused = run_sapwood(&target.address().to_string(), &create);
        let refused = refused.expect_err("the source is not trusted").to_string();
        assert!(refused.contains("not signed by a trusted authority"), "{refused}");
    }
    run(&target, &create);
    await_numbers(&target, 3);
    let described = run(&target, "link describe old -o json");
    assert!(described.contains("ssl.truststore.certificates=[1 certificate]"), "{described}");

    let key = "ssl.keystore.location".into();
    let value = text(&authority.certificate());
    let with_file = LinkSpec {
        name: "new".into(),
        settings: vec![LinkSetting { key, value }],
        ..LinkSpec::default()
    };
    let request = DefineLink { spec: with_file, is_new: true };
    let refused = RawClient::connect(target.address()).call(0, &request).error_message;
    assert!(
        refused.is_some_and(|reason| reason.as_str().contains("cannot have ssl.keystore.location"))
    );
}

#[test]
#[ignore = "slow: switches"]
fn producers_and_groups_are_migrated_over_tls() {
    let dir = tempfile::tempdir().expect("a directory");
    let authority = Authority::new("ours").expect("an authority");
    let file = dir.path().join("link");
    let source = start_source(&authority, &file);
    let target = start_target();
    run(&target, &format!("link create old --source-config {}", text(&file)));
    await_text(&target, "link list -o json", "\"lag\": 0");
    let consume = "topic consume orders -g readers -o start -n 3 -q";
    assert_eq!(numbers(&run(&source, consume)), [0, 1, 2]);
    run(&target, "link switch old --wait 1m");
    write_numbers(&target.address().to_string(), "orders", 3..6).expect("records");
    assert_eq!(numbers(&run(&target, consume)), [3, 4, 5]);
}

#[test]
#[ignore = "slow: runs Java's keytool"]
fn a_link_keeps_its_client_certificate_when_the_files_are_gone() {
    let dir = tempfile::tempdir().expect("a directory");
    let authority = Authority::new("ours");
    let authority = authority.expect("an authority");
    let (store, certificate) = key_store(dir.path(), "PKCS12");
    let (source, address) = start_with_tls(&authority, |properties| {
        properties
            .set("ssl.client.auth", "required")
            .set("ssl.truststore.location", &text(&certificate));
    });
    let mut target = start_target();
    let file = dir.path().join("link");
    run(&source, "topic create orders");
    let settings = format!(
        "security.protocol=SSL\nssl.truststore.location={}\nssl.keystore.location={}\nssl.keystore.password=a store's\n",
        text(&authority.certificate()),
        text(&store)
    );
    fs::write(&file, settings).expect("a file");
    run(&target, &format!("link create old --source {address} --source-config {}", text(&file)));
    let described = run(&target, "link describe old -o json");
    assert!(described.contains("ssl.keystore.key=[hidden]"), "{described}");

    target.stop().expect("a clean shutdown");
    assert_no_file_has(target.properties().dir(), "PRIVATE KEY");
    for path in [store, authority.certificate()] {
        fs::remove_file(path).expect("the file is removed");
    }
    target.restart().expect("the broker restarts");
    write_numbers(&source.address().to_string(), "orders", 0..3).expect("records");
    await_numbers(&target, 3);
}
