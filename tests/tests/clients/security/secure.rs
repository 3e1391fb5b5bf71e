//! Common clients on a broker that was secured with a single command.

use sapwood_tests::authority::text;
use sapwood_tests::fixtures::secured::{sapwood, start};
use sapwood_tests::peers::apache;
use sapwood_tests::process::{CmdOutput, free_port, run_checked};

use super::{LIMIT, librdkafka};

#[test]
fn one_command_creates_all_files_for_a_secure_broker_and_its_clients() {
    let dir = tempfile::tempdir().expect("a directory");
    let config_dir = dir.path().join("safe");
    let port = free_port();
    let config_path = text(&config_dir);
    sapwood(&format!("server secure {config_path} --port {port} --host 127.0.0.8"));
    let again = CmdOutput::by_sapwood(&["server", "secure", &config_path]).expect("sapwood runs");
    assert!(
        again.err.contains("choose another directory"),
        "existing files must be kept: {again:?}"
    );

    let _broker = start(&config_dir, "127.0.0.8", port);
    let admin = config_dir.join("admin.properties").display().to_string();
    let operator = |command: &[&str]| {
        let output = CmdOutput::by_sapwood(&[&["--command-config", &admin], command].concat());
        let output = output.expect("sapwood runs");
        assert_eq!(output.code, Some(0), "{output:?}");
    };
    operator(&["user", "create", "ada", "--password", "hers"]);
    let permissions = ["--producer", "--consumer", "--topic", "logs", "--group", "*"];
    operator(&[&["acl", "create", "--allow", "ada"], &permissions[..]].concat());
    let address = format!("127.0.0.8:{port}");
    let settings = [
        format!("bootstrap.servers={address}"),
        "security.protocol=SASL_SSL".into(),
        format!("ssl.ca.location={config_path}/ca.pem"),
        "sasl.mechanism=SCRAM-SHA-512".into(),
        "sasl.username=ada".into(),
        "sasl.password=hers".into(),
    ];
    run_checked("librdkafka", &mut librdkafka("logs", &settings), LIMIT).expect("a round trip");
    let arguments = ["--bootstrap-server", &address, "--command-config", &admin, "--list"];
    let listed = apache::run_tool("org.apache.kafka.tools.TopicCommand", &arguments);
    assert!(listed.expect("the administrator logs in").contains("logs"));
}
