//! The signals that a broker receives. Previously, all but SIGTERM and SIGINT killed it without a
//! line in the log.

use std::process::Command;
use std::time::Duration;

use sapwood_tests::process::{
    Child, Properties, binary, is_serving, remove_inherited_settings, run_checked, wait,
};
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(60);

/// Starts a broker through a shell command, which gets the broker's command line as its arguments.
fn start(dir: &TempDir, launcher: &str) -> Child {
    let properties = Properties::alone(dir.path());
    let mut command = Command::new("env");
    remove_inherited_settings(&mut command);
    command
        .current_dir(dir)
        .args(["--default-signal", "sh", "-c", launcher, "sh"])
        .arg(binary().expect("the binary"));
    command.args(["server", "start", "--config"]).arg(properties.write().expect("the settings"));
    let child = Child::start("sapwood", &mut command, &dir.path().join("log")).expect("a broker");
    let served =
        wait::until("the broker", LIMIT, || is_serving(properties.address()).then_some(()));
    served.unwrap_or_else(|timeout| panic!("{timeout}\n{}", child.output_tail()));
    child
}

fn send(child: &Child, signal: &str) {
    let kill = format!("kill -{signal} {}", child.pid());
    run_checked("kill", Command::new("sh").args(["-c", &kill]), LIMIT).expect("the signal is sent");
}

fn assert_stops_for(mut child: Child, signal: &str) {
    send(&child, signal);
    let status = child.wait(LIMIT).expect("the broker exits");
    let is_logged = child.output().contains(&format!("\"reason\":\"SIG{signal}\""));
    assert!(status.success() && is_logged, "{signal}: {status}\n{}", child.output_tail());
}

#[test]
fn termination_signals_stop_a_broker_cleanly() {
    for signal in ["HUP", "INT", "TERM", "XCPU"] {
        let dir = TempDir::new().expect("a directory");
        assert_stops_for(start(&dir, r#"exec "$@""#), signal);
    }
}

#[test]
fn a_broker_stops_cleanly_although_its_terminal_is_gone() {
    let dir = TempDir::new().expect("a directory");
    // Like a closed terminal, the pipe fails every write once its reader has ended.
    let launcher =
        r#"mkfifo pipe; (grep -q 'serves on' < pipe; touch closed) & exec "$@" > pipe 2>&1"#;
    let mut child = start(&dir, launcher);
    let closed = || dir.path().join("closed").exists().then_some(());
    wait::until("the pipe to close", LIMIT, closed).expect("the broker announces itself");
    send(&child, "HUP");
    assert_eq!(child.wait(LIMIT).expect("the broker exits").code(), Some(0));
}

#[test]
fn a_broker_survives_other_signals_and_sighup_under_nohup() {
    let dir = TempDir::new().expect("a directory");
    let mut child = start(&dir, r#"exec nohup "$@""#);
    send(&child, "HUP");
    for signal in ["QUIT", "USR1", "USR2", "ALRM", "XFSZ"] {
        send(&child, signal);
        let logged = wait::until("a line in the log", LIMIT, || {
            assert_eq!(child.ended(), None, "{signal}");
            child.output().contains(&format!("\"signal\":\"SIG{signal}\"")).then_some(())
        });
        logged.unwrap_or_else(|timeout| panic!("{timeout}\n{}", child.output_tail()));
    }
    assert_stops_for(child, "TERM");
}
