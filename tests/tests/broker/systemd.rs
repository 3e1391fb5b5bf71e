//! Notifications to systemd: that the broker is ready, alive, or stopping.

use sapwood_tests::process::{Environment, Sapwood, is_serving, wait};
use std::os::unix::net::UnixDatagram;
use std::time::Duration;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(60);

/// A supervisor that receives notifications on the socket named by `NOTIFY_SOCKET`.
struct Supervisor {
    socket: UnixDatagram,
    dir: TempDir,
}

impl Supervisor {
    fn listen() -> Self {
        let dir = TempDir::new().expect("a directory");
        let socket = UnixDatagram::bind(dir.path().join("notify")).expect("a socket");
        socket.set_read_timeout(Some(LIMIT)).expect("a limit");
        Self { socket, dir }
    }

    fn environment(&self, more: &[(&'static str, &str)]) -> Environment {
        let socket = ("NOTIFY_SOCKET", self.dir.path().join("notify").into_os_string());
        std::iter::once(socket)
            .chain(more.iter().map(|(name, value)| (*name, value.into())))
            .collect()
    }

    /// Waits for the next notification.
    fn next_notification(&self) -> String {
        let mut bytes = [0; 4096];
        let length = self.socket.recv(&mut bytes).expect("a datagram in time");
        String::from_utf8_lossy(&bytes[..length]).into_owned()
    }

    /// Waits for a notification that has this line.
    fn await_notification(&self, line: &str) -> String {
        let has = |text: String| text.lines().any(|each| each == line).then_some(text);
        wait::until(line, LIMIT, || has(self.next_notification()))
            .expect("the notification arrives")
    }
}

#[test]
fn systemd_is_notified_when_the_broker_is_ready_and_when_it_stops() {
    let supervisor = Supervisor::listen();
    let mut broker = Sapwood::start_in(supervisor.environment(&[]), |_| ()).expect("a broker");
    assert_eq!(supervisor.next_notification().trim(), "STATUS=opening the log directories");
    let ready = supervisor.await_notification("READY=1");
    let status = format!("STATUS=serving on PLAINTEXT://{}", broker.address());
    assert!(ready.lines().any(|line| line == status), "{ready:?}");
    assert!(is_serving(broker.address()));
    assert!(broker.stop().expect("sapwood exits").success());
    let stopping = supervisor.await_notification("STOPPING=1");
    assert!(stopping.contains("STATUS=stopping: SIGTERM"), "{stopping:?}");
}

#[test]
fn watchdog_notifications_are_sent_if_requested() {
    let supervisor = Supervisor::listen();
    let environment = supervisor.environment(&[("WATCHDOG_USEC", "300000")]);
    let _broker = Sapwood::start_in(environment, |_| ()).expect("a broker");
    supervisor.await_notification("READY=1");
    for _ in 0..3 {
        assert_eq!(supervisor.next_notification().trim(), "WATCHDOG=1");
    }
}

#[test]
fn a_broker_runs_even_if_its_supervisor_is_gone() {
    let supervisor = Supervisor::listen();
    let environment = supervisor.environment(&[("WATCHDOG_USEC", "300000")]);
    drop(supervisor);
    let mut broker = Sapwood::start_in(environment, |_| ()).expect("a broker");
    assert!(broker.stop().expect("sapwood exits").success());
}
