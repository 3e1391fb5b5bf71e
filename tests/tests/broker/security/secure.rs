//! Brokers that were secured with a single command.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::process::Command;

use sapwood_tests::authority::text;
use sapwood_tests::fixtures::secured::{add_broker, sapwood, start};
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, binary, free_port, wait};

use super::LIMIT;

#[test]
fn a_single_host_can_be_joined_by_another() {
    let dir = tempfile::tempdir().expect("a directory");
    let config_dir = &dir.path().join("safe");
    let port = free_port();
    sapwood(&format!("server secure {} --port {port} --host 127.0.0.6", text(config_dir)));
    let _nodes = [start(config_dir, "127.0.0.6", port), add_broker(config_dir, "127.0.0.7", port)];
    sapwood(&format!(
        "--command-config {}/admin.properties topic create wide -r 2",
        text(config_dir)
    ));
}

/// Regression test: the broker logged that it was waiting to create a new cluster.
#[test]
fn a_broker_that_is_not_authorized_to_join_points_to_the_log_of_the_controller() {
    let dir = tempfile::tempdir().expect("a directory");
    let config_dir = &dir.path().join("safe");
    let port = free_port();
    sapwood(&format!("server secure {} --port {port} --host 127.0.0.9", text(config_dir)));
    sapwood(&format!("server secure {} --host 127.0.0.10", text(config_dir)));
    let mut controller = start(config_dir, "127.0.0.9", port);
    let properties = Properties::secured(config_dir, "127.0.0.10", port);
    let broker = Sapwood::launch(&properties, Command::new(binary().expect("the binary")));
    let broker = broker.expect("a broker");
    let explained = wait::until("the reason", LIMIT, || {
        let is_logged = controller.child().output().contains("CN=127.0.0.10 is not authorized");
        (is_logged && broker.output().contains("its log says why")).then_some(())
    });
    assert!(explained.is_ok(), "{}\n{}", broker.output_tail(), controller.child().output_tail());
}

#[test]
fn monitoring_is_set_up_for_all_hosts_and_a_later_host_gets_the_same_settings() {
    let dir = tempfile::tempdir().expect("a directory");
    let secure = |flags: &str| sapwood(&format!("server secure {} {flags}", text(dir.path())));
    let read = |name: &str| fs::read_to_string(dir.path().join(name)).expect(name);
    secure("--host one --host ::1 --http-port 8443 --broker-dir /etc/sapwood");
    let scrapes = read("monitoring/prometheus.yml");
    assert!(scrapes.contains(r#"["one:8443", "[::1]:8443"]"#), "{scrapes}");
    let password = fs::metadata(dir.path().join("monitoring/sapwood.password"));
    assert_eq!(password.expect("the password").mode() & 0o777, 0o600);

    assert!(secure("--host three").contains("add three:8443 to the targets"));
    let added = read("three.properties");
    for line in [
        "listeners=SASL_SSL://:9092",
        "http.listener=https://0.0.0.0:8443",
        "ssl.keystore.location=/etc/sapwood/three.pem",
    ] {
        assert!(added.lines().any(|one| one == line), "{line} is not in {added}");
    }
    let [first, second, third] = ["one", "::1", "three"].map(|host| {
        let file = read(&format!("{host}.properties"));
        let key = file.lines().find_map(|line| line.strip_prefix("password.encoder.secret="));
        key.expect("a key for the secrets of links").to_owned()
    });
    assert!(first.len() >= 20 && first == second && first == third, "{first} {second} {third}");
    for flag in ["--http-port=9093", "--broker-dir=etc"] {
        let refused = CmdOutput::by_sapwood(&["server", "secure", &text(dir.path()), flag]);
        assert_eq!(refused.expect("sapwood runs").code, Some(2), "{flag}");
    }
}
