//! Tests of a node's tasks.

use std::path::Path;
use std::time::Duration;

use config::{Sources, load};
use engine::metadata::Endpoint;
use platform::{OnPanic, Platform};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use super::{Node, OpenedNode, StartError};

const LIMIT: Duration = Duration::from_secs(120);

/// Starts a single broker, with the audit log so that it has all tasks.
async fn start(dir: &Path) -> Node {
    let sources = Sources {
        file: None,
        environment: Vec::new(),
        overrides: vec![format!("audit.log.file={}", dir.join("audit.log").display())],
        lenient: false,
        data_directory: dir.join("data"),
    };
    let (settings, _) = load(&sources).into_settings().expect("the settings are valid");
    let node = OpenedNode::open(Platform::system(), settings, Vec::new()).await.expect("it opens");
    let endpoint = Endpoint {
        listener: "PLAINTEXT".into(),
        host: "localhost".into(),
        port: 1,
        security_protocol: 0,
    };
    let node = node.join(vec![endpoint]).await.expect("it starts");
    node.enter().await;
    node
}

/// Before, eight of twelve tasks would have died unnoticed, among them the one for retention and checkpoints.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_that_panics_is_restarted_unless_it_is_vital() {
    let dir = TempDir::new().expect("a directory");
    let node = start(dir.path()).await;
    let mut restarted = node.tasks.all();
    restarted.retain(|task| task.on_panic == OnPanic::Restart);
    assert!(restarted.iter().any(|task| task.name == "the upkeep of a log dir"));
    restarted.iter().for_each(|task| task.inject_panic());
    for task in restarted {
        let has_restarted = async {
            while task.starts() < 2 {
                sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::select! {
            why = node.failed() => panic!("{why}"),
            waited = timeout(LIMIT, has_restarted) => waited.expect(task.name),
        }
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_vital_task_that_panics_stops_the_broker() {
    let dir = TempDir::new().expect("a directory");
    let mut tested = Vec::new();
    loop {
        let node = start(dir.path()).await;
        let mut all = node.tasks.all().into_iter();
        let Some(task) = all.find(|it| it.on_panic == OnPanic::Stop && !tested.contains(&it.name))
        else {
            node.stop().await;
            break;
        };
        task.inject_panic();
        let why = timeout(LIMIT, node.failed()).await.expect(task.name);
        assert!(matches!(why, StartError::PartFailed(name) if name == task.name), "{why}");
        node.stop().await;
        tested.push(task.name);
    }
    assert!(tested.contains(&"a flusher") && tested.contains(&"the writer of the audit log"));
}
