//! `kill -9` at each step of the command and of the first start. strace sends the signal when the
//! process enters a system call.

use super::{LIMIT, adopt, assert_keeps_everything, contents, refused, start_all, three_nodes};
use sapwood_tests::process::{
    Child, CmdOutput, Properties, Sapwood, binary, is_serving, remove_inherited_settings, wait,
};
use std::fs;
use std::process::Command;
use tempfile::TempDir;

/// Returns a command that runs `sapwood` until one of its threads makes one of these calls for the
/// `nth` time.
fn killed_at(calls: &str, nth: usize) -> Command {
    let mut strace = Command::new("strace");
    // With -D, `sapwood` is the direct child process.
    strace.args(["-D", "-f", "-qq", "-o", "/dev/null", "-e", &format!("trace={calls}")]);
    strace.args(["-e", &format!("inject={calls}:signal=KILL:when={nth}")]);
    strace.arg(binary().expect("the binary"));
    remove_inherited_settings(&mut strace);
    strace
}

#[test]
#[ignore = "slow: runs the command dozens of times, under strace"]
fn a_killed_adoption_is_complete_or_can_be_repeated() {
    let dir = TempDir::new().expect("a directory");
    let fresh = || {
        let [node, others @ ..] = three_nodes(&dir);
        for other in others.iter() {
            fs::remove_dir_all(other.dir()).expect("it is removed");
        }
        node
    };
    let node = fresh();
    adopt(&node, &[]);
    let expected = contents(&node.log_dir());
    let mut kills = 0;
    for calls in ["/^pwrite", "fsync", "fdatasync", "/^rename", "/^mkdir"] {
        for nth in 1.. {
            fs::remove_dir_all(node.dir()).expect("it is removed");
            let node = fresh();
            let mut command = killed_at(calls, nth);
            command.args(["server", "adopt", "--config"]).arg(node.write().expect("the file"));
            let output = CmdOutput::by(&mut command).expect("strace is installed");
            if output.code.is_some() {
                assert_eq!(output.code, Some(0), "{output:?}");
                break;
            }
            kills += 1;
            if contents(&node.log_dir()) != expected {
                assert!(refused(&node).contains("belongs to Apache Kafka"), "{calls} {nth}");
            }
            adopt(&node, &[]);
            assert!(contents(&node.log_dir()) == expected, "after a kill at {calls} {nth}");
        }
    }
    assert!(kills >= 12, "only {kills} steps were reached");
}

/// Each attempt gets one sync further than the previous one. The tests of `raft` cut the power at
/// every single change.
#[test]
#[ignore = "slow: starts three nodes dozens of times, under strace"]
fn three_nodes_that_are_killed_again_and_again_form_their_cluster() {
    let dir = TempDir::new().expect("a directory");
    let nodes = three_nodes(&dir);
    for node in nodes.iter() {
        adopt(node, &[]);
    }
    for nth in 1.. {
        let launch = |node: &Properties| Sapwood::launch(node, killed_at("fsync,fdatasync", nth));
        let mut children: Vec<Child> =
            nodes.iter().map(|node| launch(node).expect("strace is installed")).collect();
        let is_bootstrapped = wait::until("a kill, or the bootstrap", LIMIT, || {
            for child in &mut children {
                if let Some(status) = child.ended() {
                    assert_eq!(status.code(), None, "at sync {nth}: {}", child.output_tail());
                    return Some(false);
                }
            }
            nodes.iter().all(|node| is_serving(node.address())).then_some(true)
        });
        if is_bootstrapped.expect("the nodes make progress") {
            assert!(nth > 3, "the nodes were killed only {} times", nth - 1);
            break;
        }
    }
    let _brokers = start_all(&nodes);
    assert_keeps_everything(&nodes);
}
