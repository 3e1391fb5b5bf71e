//! The owners and modes of the files that `server secure` writes.

use std::fs;
use std::os::unix::fs::{MetadataExt, chown};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Duration;

use sapwood_tests::authority::text;
use sapwood_tests::fixtures::secured::sapwood;
use sapwood_tests::process::{CmdOutput, binary, run_checked};

const LIMIT: Duration = Duration::from_secs(120);

/// The service and the command run as different users.
#[test]
fn the_group_of_the_service_can_read_the_files_of_a_broker_but_no_other_secrets() {
    const SERVICE: u32 = 10_001;
    let dir = tempfile::tempdir().expect("a directory");
    chown(dir.path(), Some(SERVICE), None).expect("this test needs root");
    let folder = dir.path().join("safe");
    let program = dir.path().join("sapwood");
    sapwood(&format!("server secure {} --group {SERVICE}", text(&folder)));
    run_checked("cp", Command::new("cp").arg(binary().expect("the binary")).arg(&program), LIMIT)
        .expect("a copy");
    let mut check = Command::new(program);
    check.env_clear().uid(SERVICE).gid(SERVICE).args(["server", "check-config", "--strict"]);
    let output =
        CmdOutput::by(check.arg(folder.join("localhost.properties"))).expect("sapwood runs");
    assert_eq!(output.code, Some(0), "{output:?}");
    let mode = |name: &str| fs::metadata(folder.join(name)).expect(name).mode() & 0o777;
    let names = ["localhost.pem", "localhost.properties", "ca.key", "admin.properties"];
    assert_eq!(names.map(mode), [0o640, 0o640, 0o600, 0o600]);
}
