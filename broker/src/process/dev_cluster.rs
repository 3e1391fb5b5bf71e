//! `sapwood dev -n 3`: a cluster of several brokers on a laptop, each in its own process, to see what happens when one dies.
//!
//! This process only manages them: it starts them, prints how to reach and how to kill them, restarts those that have ended,
//! and stops all of them when it is stopped.

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use client::address::Address;
use client::cluster::{Cluster, ClusterOptions, TopicSelection};
use rustix::process::{Pid, Signal, kill_process};
use storage::dir::{DEV_CLUSTERS_DIR, Folder};
use tokio::time::{Instant, sleep};

use super::demo::Demo;
use super::dev::DevOptions;
use super::logging::{VARIABLE, usual_levels};
use super::signals::StopSignals;

/// The offset from a broker's client port to its controller port.
const TO_CONTROLLER_PORT: u16 = 1_000;

/// The time for which a killed broker stays down, so that the user can watch the failover.
const DEAD_FOR: Duration = Duration::from_secs(10);

/// The interval at which the processes are checked.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The maximum time that brokers may take to stop.
const STOP_MAX: Duration = Duration::from_secs(30);

/// One of the brokers.
struct Member {
    id: u16,
    settings: Vec<String>,
    port: u16,
    process: Option<Child>,
    /// The time at which it is restarted.
    dead_until: Option<Instant>,
}

impl Member {
    fn new(id: u16, options: &DevOptions, dir: &Path) -> Self {
        let port = |id: u16| options.port + id - 1;
        let controller = |id: u16| format!("127.0.0.1:{}", port(id) + TO_CONTROLLER_PORT);
        let voters = (1..=options.nodes).map(|id| format!("{id}@{}", controller(id)));
        let voters: Vec<String> = voters.collect();
        let mut settings = vec![
            format!("node.id={id}"),
            format!("log.dirs={}", dir.join(format!("node-{id}")).display()),
            format!("listeners=PLAINTEXT://127.0.0.1:{},CONTROLLER://{}", port(id), controller(id)),
            "controller.listener.names=CONTROLLER".to_owned(),
            format!("controller.quorum.voters={}", voters.join(",")),
            format!("default.replication.factor={}", options.nodes.min(3)),
            format!("offsets.topic.replication.factor={}", options.nodes.min(3)),
            format!("min.insync.replicas={}", options.nodes.min(3) / 2 + 1),
            format!("http.listener=127.0.0.1:{}", 9_644 + id - 1),
            format!("auto.create.topics.enable={}", !options.no_auto_create),
            "group.initial.rebalance.delay.ms=0".to_owned(),
        ];
        settings.extend(options.overrides.iter().cloned());
        Self { id, settings, port: port(id), process: None, dead_until: None }
    }

    fn address(&self) -> Address {
        Address::new("127.0.0.1", self.port)
    }

    fn start(&mut self) -> io::Result<()> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["server", "start"]).stdin(Stdio::null()).stdout(Stdio::null());
        command.args(self.settings.iter().flat_map(|setting| ["--override", setting]));
        // By default only errors are logged: this process prints the status messages for all brokers.
        let levels = std::env::var(VARIABLE).unwrap_or_else(|_| usual_levels("error"));
        command.env(VARIABLE, levels);
        self.process = Some(command.spawn()?);
        self.dead_until = None;
        Ok(())
    }

    fn pid(&self) -> u32 {
        self.process.as_ref().map_or(0, Child::id)
    }

    /// Restarts the broker some time after it has ended.
    fn poll(&mut self) -> io::Result<()> {
        let ended = match &mut self.process {
            Some(process) => process.try_wait()?,
            None => None,
        };
        if let Some(status) = ended {
            self.process = None;
            self.dead_until = Some(Instant::now() + DEAD_FOR);
            println!("broker {} has exited ({status}); it restarts in {DEAD_FOR:?}", self.id);
        }
        if self.dead_until.is_some_and(|until| until <= Instant::now()) {
            self.start()?;
            println!("broker {} has restarted (process {})", self.id, self.pid());
        }
        Ok(())
    }

    fn request_stop(&self) {
        let pid = self.process.as_ref().and_then(|process| Pid::from_raw(process.id() as i32));
        if let Some(pid) = pid {
            // A process that has already ended needs no signal.
            let _ = kill_process(pid, Signal::TERM);
        }
    }
}

/// Runs the cluster until it is told to stop.
pub(super) async fn run(options: &DevOptions, dir: PathBuf) -> io::Result<()> {
    let mut stop = StopSignals::listen()?;
    let dir = cluster_dir(&dir, options.nodes);
    let mut members: Vec<Member> =
        (1..=options.nodes).map(|id| Member::new(id, options, &dir)).collect();
    members.iter_mut().try_for_each(Member::start)?;
    let addresses: Vec<Address> = members.iter().map(Member::address).collect();
    let served = tokio::select! {
        () = await_brokers(&addresses) => true,
        ended = first_to_end(&mut members) => {
            eprintln!("error: broker {ended} did not start; stopping the other brokers");
            false
        }
        _ = stop.recv() => false,
    };
    let mut outcome = Ok(());
    if served {
        print!("{}", banner(&members, &dir));
        let demo = options.demo.then(|| Demo::begin(addresses[0].clone()));
        outcome = tokio::select! {
            _ = stop.recv() => Ok(()),
            failed = supervise(&mut members) => failed,
        };
        drop(demo);
    }
    stop_all(&mut members).await?;
    outcome
}

/// Returns the directory of the cluster with this many brokers. `dir` is also the log dir of the single broker, which ignores it.
fn cluster_dir(dir: &Path, nodes: u16) -> PathBuf {
    dir.join(DEV_CLUSTERS_DIR).join(format!("of-{nodes}"))
}

/// Moves the clusters that earlier releases kept in `cluster-of-N`. A single broker takes that for a partition, and sets it aside.
pub(super) fn move_earlier_clusters(dir: &Path) -> io::Result<()> {
    // The broker reports a directory that it cannot read.
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let mut names = Vec::from_iter(entries.filter_map(|it| it.file_name().into_string().ok()));
    // A cluster that is in use comes before those that were set aside.
    names.sort();
    for name in names {
        let stem = match Folder::parse(&name) {
            Some(Folder::Stray(_)) => name.split('.').next().unwrap_or_default(),
            _ => &name,
        };
        let nodes = stem.strip_prefix("cluster-of-").and_then(|nodes| nodes.parse().ok());
        let (from, Some(to)) = (dir.join(&name), nodes.map(|nodes| cluster_dir(dir, nodes))) else {
            continue;
        };
        if from.join("node-1").is_dir() && !to.exists() {
            std::fs::create_dir_all(dir.join(DEV_CLUSTERS_DIR))?;
            std::fs::rename(from, to)?;
        }
    }
    Ok(())
}

/// Waits until all brokers appear in the metadata.
async fn await_brokers(addresses: &[Address]) {
    let cluster = Cluster::lazily(ClusterOptions::new(addresses.to_vec()));
    loop {
        let view = cluster.refresh(TopicSelection::Brokers).await;
        if view.is_ok_and(|view| view.brokers.len() == addresses.len()) {
            return;
        }
        sleep(POLL_INTERVAL / 4).await;
    }
}

async fn first_to_end(members: &mut [Member]) -> u16 {
    loop {
        for member in &mut *members {
            let process = member.process.as_mut();
            if process.is_some_and(|process| !matches!(process.try_wait(), Ok(None))) {
                member.process = None;
                return member.id;
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn supervise(members: &mut [Member]) -> io::Result<()> {
    loop {
        members.iter_mut().try_for_each(Member::poll)?;
        sleep(POLL_INTERVAL).await;
    }
}

async fn stop_all(members: &mut [Member]) -> io::Result<()> {
    members.iter().for_each(Member::request_stop);
    let until = Instant::now() + STOP_MAX;
    for process in members.iter_mut().filter_map(|member| member.process.as_mut()) {
        while process.try_wait()?.is_none() {
            if Instant::now() >= until {
                process.kill()?;
            }
            sleep(POLL_INTERVAL / 4).await;
        }
    }
    Ok(())
}

fn banner(members: &[Member], dir: &Path) -> String {
    let all: Vec<String> = members.iter().map(|member| member.address().to_string()).collect();
    let brokers = all.join(",");
    let mut text = format!(
        "sapwood {} serves Kafka clients with {} brokers\ndata     {}\n",
        env!("CARGO_PKG_VERSION"),
        members.len(),
        dir.display()
    );
    for member in members {
        text += &format!("broker {} {}  process {}\n", member.id, member.address(), member.pid());
    }
    let last = members.last().map_or(0, Member::pid);
    text + &format!(
        "\n\
         Try, in another terminal:\n\
         \x20 export SAPWOOD_BROKERS={brokers}\n\
         \x20 sapwood topic create apache_logs -p 8\n\
         \x20 sapwood bench produce -t apache_logs --rate 1000\n\
         While that runs, kill a broker and see what happens. It restarts after ten seconds.\n\
         \x20 kill -9 {last}\n\
         \x20 sapwood topic describe apache_logs\n"
    )
}
