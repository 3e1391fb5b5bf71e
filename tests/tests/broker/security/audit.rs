//! The audit log, in a file and in a topic.

use std::fs;
use std::time::Duration;

use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::fixtures::logins::{add_logins, login, with};
use sapwood_tests::process::{CmdOutput, Sapwood, wait};
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(20);

#[test]
fn the_audit_log_records_allowed_and_denied_operations() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("audit.log");
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| {
        address = add_logins(properties);
        properties.set("authorizer.class.name", AUTHORIZER).set("super.users", "User:ANONYMOUS");
        properties.set("audit.log.file", &file.display().to_string());
        properties.set("audit.log.topic", "audit");
    });
    let broker = broker.expect("a broker");
    let open = broker.address().to_string();
    let run_ok = |arguments: &[&str]| {
        let output =
            CmdOutput::by_sapwood(&[&["-b", &open], arguments].concat()).expect("sapwood runs");
        assert_eq!(output.code, Some(0), "{output:?}");
        output.out
    };
    run_ok(&["topic", "create", "logs"]);
    run_ok(&["user", "create", "eve", "--password", "hers"]);
    let eve = login(&address, "PLAIN", "eve", "hers");
    assert_eq!(with(&eve, &["topic", "delete", "logs", "-y"]).code, Some(4), "eve is not allowed");
    assert_eq!(with(&login(&address, "PLAIN", "eve", "his"), &["topic", "list"]).code, Some(4));

    // The principal, the operation, the resource, and whether it was allowed.
    let is_logged = |lines: &str, action: [&str; 3], is_allowed: bool| {
        let lines = lines.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        lines.into_iter().any(|line| {
            let [principal, operation, name] = action;
            line["principal"] == principal
                && line["operation"] == operation
                && line["name"] == name
                && line["allowed"] == is_allowed
        })
    };
    let are_logged = |lines: &str| {
        is_logged(lines, ["User:ANONYMOUS", "CREATE", "logs"], true)
            && is_logged(lines, ["User:eve", "LOGIN", "SASL_PLAINTEXT"], true)
            && is_logged(lines, ["User:eve", "DELETE", "logs"], false)
            && is_logged(lines, ["User:ANONYMOUS", "LOGIN", "SASL_PLAINTEXT"], false)
    };
    let in_file = wait::until("the lines in the file", TIMEOUT, || {
        are_logged(&fs::read_to_string(&file).unwrap_or_default()).then_some(())
    });
    in_file.unwrap_or_else(|error| panic!("{error}: {:?}", fs::read_to_string(&file)));
    let consume = ["topic", "consume", "audit", "-o", "start", "-e", "-f", "%v\n"];
    let in_topic = wait::until("the lines in the topic", TIMEOUT, || {
        are_logged(&run_ok(&consume)).then_some(())
    });
    in_topic.unwrap_or_else(|error| panic!("{error}: {}", run_ok(&consume)));

    // Move the file away, as logrotate does.
    fs::rename(&file, dir.path().join("audit.log.1")).expect("rename the log file");
    run_ok(&["topic", "create", "more"]);
    let again = wait::until("a new file", TIMEOUT, || {
        let lines = fs::read_to_string(&file).unwrap_or_default();
        is_logged(&lines, ["User:ANONYMOUS", "CREATE", "more"], true).then_some(())
    });
    again.expect("the broker opens a new file");
}
