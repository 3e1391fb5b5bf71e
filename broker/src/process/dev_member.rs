//! A broker that `sapwood dev` runs as a child process.

use std::io;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use cli::terminal::print_note;
use client::address::Address;
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::Instant;

use super::dev::{DevOptions, HTTP_LISTENER, REGISTRY_ADDRESS, REGISTRY_LISTENER};
use super::logging::{VARIABLE, usual_levels};

/// The offset from a broker's usual client port to its controller port.
const TO_CONTROLLER_PORT: u16 = 1_000;

/// The time for which a killed broker stays down, so that the user can watch the failover.
const RESTART_DELAY: Duration = Duration::from_secs(10);

/// One of the brokers. It is killed if it still runs when this is dropped.
pub(super) struct Member {
    pub(super) id: u16,
    settings: Vec<String>,
    port: u16,
    /// True if it has neither an HTTP port nor a log.
    is_hidden: bool,
    /// True if Ctrl-C must not reach it, because the demo needs it until the demo has stopped.
    has_own_process_group: bool,
    process: Option<Child>,
    /// The time at which it is restarted.
    restart_at: Option<Instant>,
}

impl Member {
    /// Creates the broker with this id, which begins at 1. It serves clients on `port`.
    pub(super) fn new(id: u16, port: u16, options: &DevOptions, dir: &Path) -> Self {
        let settings = match options.nodes {
            1 => DevOptions { port, ..options.clone() }.settings(dir),
            _ => cluster_settings(id, port, options, dir),
        };
        Self {
            id,
            settings,
            port,
            is_hidden: false,
            has_own_process_group: options.demo,
            process: None,
            restart_at: None,
        }
    }

    /// Turns off its HTTP ports and its log.
    pub(super) fn hidden(mut self) -> Self {
        self.settings.extend([HTTP_LISTENER, REGISTRY_LISTENER].map(str::to_owned));
        self.is_hidden = true;
        self
    }

    pub(super) fn address(&self) -> Address {
        Address::new("127.0.0.1", self.port)
    }

    /// Returns the address of its console, if it has one.
    pub(super) fn console(&self) -> Option<SocketAddr> {
        self.address_in(HTTP_LISTENER)
    }

    /// Returns the address of its schema registry, if it has one.
    pub(super) fn registry(&self) -> Option<SocketAddr> {
        self.address_in(REGISTRY_LISTENER)
    }

    fn address_in(&self, start: &str) -> Option<SocketAddr> {
        self.settings.iter().rev().find_map(|setting| setting.strip_prefix(start))?.parse().ok()
    }

    pub(super) fn pid(&self) -> u32 {
        self.process.as_ref().map_or(0, Child::id)
    }

    pub(super) fn start(&mut self) -> io::Result<()> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["server", "start", "--quiet"]).stdin(Stdio::null()).stdout(Stdio::null());
        // Without this flag, the broker would keep running after this process is killed.
        command.arg(format!("--parent={}", std::process::id()));
        command.args(self.settings.iter().flat_map(|setting| ["--override", setting]));
        // By default only errors are logged: this process prints the status messages for all
        // brokers.
        let levels = std::env::var(VARIABLE).unwrap_or_else(|_| usual_levels("error"));
        command.env(VARIABLE, levels);
        if self.is_hidden {
            command.stderr(Stdio::null());
        }
        if self.has_own_process_group {
            command.process_group(0);
        }
        self.process = Some(command.spawn()?);
        self.restart_at = None;
        Ok(())
    }

    pub(super) fn is_running(&mut self) -> bool {
        self.process.as_mut().is_some_and(|process| matches!(process.try_wait(), Ok(None)))
    }

    /// Restarts the broker some time after it has ended.
    pub(super) fn poll(&mut self) -> io::Result<()> {
        let ended = match &mut self.process {
            Some(process) => process.try_wait()?,
            None => None,
        };
        if let Some(status) = ended {
            self.process = None;
            self.restart_at = Some(Instant::now() + RESTART_DELAY);
            print_note(format!(
                "broker {} has exited ({status}); it restarts in {RESTART_DELAY:?}",
                self.id
            ));
        }
        if self.restart_at.is_some_and(|until| until <= Instant::now()) {
            self.start()?;
            print_note(format!("broker {} has restarted (process {})", self.id, self.pid()));
        }
        Ok(())
    }

    pub(super) fn request_stop(&mut self) {
        if self.is_running()
            && let Some(pid) = Pid::from_raw(self.pid() as i32)
        {
            // A process that has just ended needs no signal.
            let _ = kill_process(pid, Signal::TERM);
        }
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        if let Some(process) = &mut self.process {
            // Both calls do nothing if the process has ended.
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

fn cluster_settings(id: u16, port: u16, options: &DevOptions, dir: &Path) -> Vec<String> {
    let controller = |id: u16| format!("127.0.0.1:{}", options.port + id - 1 + TO_CONTROLLER_PORT);
    let voters = (1..=options.nodes).map(|id| format!("{id}@{}", controller(id)));
    let voters: Vec<String> = voters.collect();
    let mut settings = vec![
        format!("node.id={id}"),
        format!("log.dirs={}", dir.join(format!("node-{id}")).display()),
        format!("listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://{}", controller(id)),
        "controller.listener.names=CONTROLLER".to_owned(),
        format!("controller.quorum.voters={}", voters.join(",")),
        format!("http.listener=127.0.0.1:{}", 9_644 + id - 1),
        format!("auto.create.topics.enable={}", !options.no_auto_create),
        "group.initial.rebalance.delay.ms=0".to_owned(),
        "schema.registry.enable=true".to_owned(),
    ];
    // The following ports are the defaults of Confluent's REST proxy and of Kafka Connect, so the
    // other brokers leave them free.
    if id == 1 {
        settings.push(format!("{REGISTRY_LISTENER}{REGISTRY_ADDRESS}"));
    }
    let own = |setting: &String| own_port(setting, id).unwrap_or_else(|| setting.clone());
    settings.extend(options.overrides.iter().map(own));
    settings
}

/// Gives a broker its own port if this setting names a fixed one for the console or the registry.
/// The first broker keeps that port.
fn own_port(setting: &str, id: u16) -> Option<String> {
    let is_for_port = setting.starts_with(HTTP_LISTENER) || setting.starts_with(REGISTRY_LISTENER);
    let (start, port) = setting.rsplit_once(':').filter(|_| is_for_port)?;
    let port = port.parse::<u16>().ok().filter(|port| *port != 0)?;
    Some(format!("{start}:{}", u32::from(port) + u32::from(id) - 1))
}
