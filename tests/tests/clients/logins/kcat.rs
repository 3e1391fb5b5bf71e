//! Debian's kcat, on librdkafka 2.0.2.

use std::time::Duration;

use sapwood_tests::peers::debian::Root;
use sapwood_tests::process::run;

use super::MECHANISMS;
use super::secured::{ConnectionMode, ExpectedErrors, Secured, connects};

const LIMIT: Duration = Duration::from_secs(60);
const LINES: &str = "one\ntwo\nthree\n";

/// The environment variables that the other peers read, and the equivalent kcat settings.
const SETTINGS: [(&str, &str); 7] = [
    ("PEER_PROTOCOL", "security.protocol"),
    ("PEER_CA", "ssl.ca.location"),
    ("PEER_CERTIFICATE", "ssl.certificate.location"),
    ("PEER_CERTIFICATE", "ssl.key.location"),
    ("PEER_MECHANISM", "sasl.mechanisms"),
    ("PEER_USER", "sasl.username"),
    ("PEER_PASSWORD", "sasl.password"),
];

#[test]
fn kcat_logs_in() {
    let root = Root::unpacked("kcat", &["kcat", "librdkafka1", "libyajl2"]).expect("kcat unpacks");
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("lines");
    std::fs::write(&file, LINES).expect("write the lines");
    let file = file.display().to_string();
    let secured = Secured::start();
    let kcat = |mode: ConnectionMode, password: &str, arguments: &[&str]| {
        let mut command = root.command("usr/bin/kcat");
        command.args(["-b", secured.address(mode.protocol)]);
        for (variable, value) in secured.variables(mode, password) {
            for (_, name) in SETTINGS.iter().filter(|(from, _)| *from == variable) {
                command.args(["-X", &format!("{name}={value}")]);
            }
        }
        let (status, output) = run("kcat", command.args(arguments), LIMIT).expect("kcat runs");
        if status.success() { Ok(output) } else { Err(output) }
    };
    let errors = ExpectedErrors {
        unauthenticated: "SASL authentication error",
        forbidden: "authorization failed",
    };
    connects(MECHANISMS, &errors, |mode, password, topic| {
        // By default, kcat would retry for five minutes.
        let max_wait = "message.timeout.ms=3000";
        kcat(mode, password, &["-P", "-t", topic, "-X", max_wait, "-l", &file])?;
        let from = "auto.offset.reset=earliest";
        let read = kcat(mode, password, &["-G", topic, "-q", "-c", "3", "-X", from, topic])?;
        let mut lines: Vec<&str> = read.lines().collect();
        lines.sort_unstable();
        if lines == ["one", "three", "two"] { Ok(()) } else { Err(read) }
    });
}
