//! Makes each background task panic, on a node with both roles and on a node that is only a broker.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::time::Duration;

use config::{Settings, Sources, load};
use platform::OnPanic;
use server::lifecycle::StartError;
use tempfile::TempDir;
use tokio::time::{Instant, sleep, timeout};

use super::Running;

const LIMIT: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(20);

/// The files and settings of a node.
struct TestNode {
    dir: TempDir,
    overrides: Vec<String>,
}

impl TestNode {
    /// Returns a controller and a broker that joins it. They use the features that have tasks of
    /// their own.
    fn pair() -> [Self; 2] {
        let taken = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").expect("a free port"));
        let [controller, first, second] = taken.map(|it| it.local_addr().expect("an address"));
        let nodes = [
            (1, "broker,controller", format!("PLAINTEXT://{first},CONTROLLER://{controller}")),
            (2, "broker", format!("PLAINTEXT://{second}")),
        ];
        nodes.map(|(id, roles, listeners)| {
            let dir = TempDir::new().expect("a directory");
            let overrides = vec![
                format!("node.id={id}"),
                format!("process.roles={roles}"),
                format!("listeners={listeners}"),
                "controller.listener.names=CONTROLLER".to_owned(),
                format!("controller.quorum.voters=1@{controller}"),
                "http.listener=".to_owned(),
                "zookeeper.listener=127.0.0.1:0".to_owned(),
                format!("audit.log.file={}", dir.path().join("audit.log").display()),
            ];
            Self { dir, overrides }
        })
    }

    /// Starts the node. A stopped node closes its controller's port a moment later, so this waits
    /// for the ports.
    async fn start(&self) -> Running {
        let began = Instant::now();
        loop {
            match Box::pin(Running::start(self.settings())).await {
                Err(StartError::Bind { .. }) if began.elapsed() < LIMIT => sleep(POLL).await,
                started => return started.expect("the node starts"),
            }
        }
    }

    fn settings(&self) -> Settings {
        let sources = Sources {
            file: None,
            environment: Vec::new(),
            overrides: self.overrides.clone(),
            lenient: false,
            data_directory: self.dir.path().join("data"),
        };
        load(&sources).into_settings().expect("the settings are valid").0
    }

    /// Starts the node once for each critical task that is not in `tested`, and makes that task
    /// panic. Returns the node, started again.
    async fn fail_critical_tasks(&self, tested: &mut BTreeSet<&'static str>) -> Running {
        loop {
            let running = self.start().await;
            let mut all = running.node.tasks.all().into_iter();
            let Some(task) = all.find(|it| it.on_panic == OnPanic::Stop && tested.insert(it.name))
            else {
                return running;
            };
            task.inject_panic();
            let reason = timeout(LIMIT, running.failed()).await.expect(task.name);
            assert!(
                matches!(reason, StartError::TaskFailed(name) if name == task.name),
                "{reason}"
            );
            running.stop().await;
        }
    }
}

/// Before, eight of twelve tasks would have died unnoticed, among them the one for retention and
/// checkpoints.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_that_panics_is_restarted_unless_it_is_critical() {
    let [machine, _] = TestNode::pair();
    let running = machine.start().await;
    let mut restarted = running.node.tasks.all();
    restarted.retain(|task| task.on_panic == OnPanic::Restart);
    for name in ["the maintenance of a log dir", "the recording of events"] {
        assert!(restarted.iter().any(|task| task.name == name), "{name}");
    }
    for task in restarted.iter() {
        task.inject_panic();
    }
    for task in restarted {
        let has_restarted = async {
            while task.starts() < 2 {
                sleep(POLL).await;
            }
        };
        tokio::select! {
            reason = running.failed() => panic!("{reason}"),
            waited = timeout(LIMIT, has_restarted) => waited.expect(task.name),
        }
    }
    assert!(platform::task_restarts() >= 2, "the metric counts them");
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_critical_task_that_panics_stops_the_broker() {
    let [controller, broker] = TestNode::pair();
    let mut tested = BTreeSet::new();
    let controller = controller.fail_critical_tasks(&mut tested).await;
    broker.fail_critical_tasks(&mut tested).await.stop().await;
    controller.stop().await;
    for name in [
        "a flusher",
        "a listener",
        "the writer of the audit log",
        "the ZooKeeper port",
        "the fetching of metadata",
    ] {
        assert!(tested.contains(name), "{name}");
    }
}
