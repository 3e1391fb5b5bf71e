//! Tests of writes on the network threads of a broker with several log dirs.

use std::sync::mpsc;

use parking_lot::RwLock;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;

use super::*;

const LOG_DIRS: usize = 4;
/// Only a test that fails waits this long.
const LIMIT: Duration = Duration::from_secs(60);

fn monitors(threads: usize) -> Vec<Arc<DiskMonitor>> {
    let first = DiskMonitor::new(LOG_DIRS, Duration::MAX, threads);
    (0..LOG_DIRS).map(|_| Arc::new(first.sibling())).collect()
}

fn runtime(threads: usize) -> Runtime {
    Builder::new_multi_thread().worker_threads(threads).enable_all().build().expect("a runtime")
}

/// The disks of a broker. Writes hang while a test holds the lock.
type Disks = Arc<RwLock<()>>;

/// Starts more writers than threads while all disks hang. Each causes one message, which must
/// arrive before the disks continue.
fn assert_isolated<F: Future<Output = ()> + Send + 'static>(
    writer: impl Fn(Arc<DiskMonitor>, Disks, mpsc::Sender<()>) -> F,
) {
    for threads in [1, 2, 4, 8] {
        let runtime = runtime(threads);
        let disks = Disks::default();
        let (sender, messages) = mpsc::channel();
        let hang = disks.write();
        let writers = 3 * threads;
        for monitor in monitors(threads).into_iter().cycle().take(writers) {
            runtime.spawn(writer(monitor, Arc::clone(&disks), sender.clone()));
        }
        let arrived = (0..writers).map_while(|_| messages.recv_timeout(LIMIT).ok()).count();
        drop(hang);
        assert_eq!(arrived, writers, "with {threads} threads");
    }
}

#[test]
fn a_write_that_hangs_holds_up_no_task_that_its_thread_has_started() {
    assert_isolated(|monitor, disks, sender| async move {
        tokio::spawn(async move { sender.send(()) });
        monitor.write(|| drop(disks.read()));
    });
}

#[test]
fn a_write_that_hangs_holds_up_no_task_that_an_earlier_write_has_woken() {
    assert_isolated(|monitor, disks, sender| async move {
        let (append, appended) = oneshot::channel();
        let (wait, waits) = oneshot::channel();
        tokio::spawn(wakes::tracked(async move {
            wait.send(()).expect("the writer waits");
            appended.await.expect("the writer appends");
            sender.send(())
        }));
        waits.await.expect("the reader starts");
        monitor.write(|| append.send(())).expect("the reader waits");
        monitor.write(|| drop(disks.read()));
    });
}

/// Previously, each of these writes passed the tasks of its thread to another one.
#[test]
fn writes_to_healthy_disks_start_no_thread() {
    const THREADS: usize = 8;
    let started = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&started);
    let runtime = Builder::new_multi_thread()
        .worker_threads(THREADS)
        .on_thread_start(move || _ = counter.fetch_add(1, Relaxed))
        .build()
        .expect("a runtime");
    let writes = runtime.spawn(async {
        for monitor in monitors(THREADS).iter().cycle().take(1_000) {
            monitor.write(|| ());
        }
    });
    runtime.block_on(writes).expect("it does not panic");
    drop(runtime);
    assert_eq!(started.load(Relaxed), THREADS);
}
