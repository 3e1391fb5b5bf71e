//! `sapwood dev -n 3`: a cluster of several brokers on a laptop, each in its own process, to see
//! what happens when one dies.
//!
//! This process only manages them: it starts them, prints how to reach and how to kill them,
//! restarts those that have ended, and stops all of them when it is stopped.

use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

use cli::terminal::print_note;
use client::address::Address;
use client::cluster::{Cluster, ClusterOptions, TopicSelection};
use client::error::Error;
use rustix::process::Pid;
use storage::dir::DEV_CLUSTERS_DIR;
use tokio::time::{Instant, sleep};

use super::demo::{self, Demo};
use super::dev::DevOptions;
use super::dev_banner::Banner;
use super::dev_member::Member;
use super::signals::StopSignals;

/// The interval at which the processes are checked.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The maximum time that brokers may take to stop.
const STOP_MAX: Duration = Duration::from_secs(30);

/// The maximum time by which the history of the demo may delay the start.
const HISTORY_MAX: Duration = Duration::from_secs(30);

/// Runs the cluster until it is told to stop, or until `parent` has ended.
pub(super) async fn run(options: &DevOptions, dir: PathBuf, parent: Option<Pid>) -> io::Result<()> {
    let mut stop = StopSignals::listen(parent)?;
    let dir = cluster_dir(&dir, options.nodes);
    tokio::select! {
        prepared = prepare_demo(options, &dir) => prepared?,
        _ = stop.recv() => return Ok(()),
    }
    let member = |id| Member::new(id, options.port + id - 1, options, &dir);
    let mut members: Vec<Member> = (1..=options.nodes).map(member).collect();
    members.iter_mut().try_for_each(Member::start)?;
    let addresses: Vec<Address> = members.iter().map(Member::address).collect();
    let outcome = tokio::select! {
        () = await_brokers(&addresses) => serve(&mut members, options, &dir, &mut stop).await,
        ended = first_to_end(&mut members) => {
            Err(io::Error::other(format!("broker {ended} did not start, so the others were stopped")))
        }
        _ = stop.recv() => Ok(()),
    };
    stop_all(&mut members).await;
    outcome
}

/// Prints the banner, and keeps the brokers running until the cluster is told to stop.
async fn serve(
    members: &mut [Member],
    options: &DevOptions,
    dir: &Path,
    stop: &mut StopSignals,
) -> io::Result<()> {
    let banner = Banner {
        options,
        address: members[0].address().to_string(),
        console: members[0].console(),
        registry: members[0].registry(),
        dir,
        members: members
            .iter()
            .map(|member| (member.address().to_string(), member.pid()))
            .collect(),
    };
    // The brokers run with `--quiet`, so they do not repeat this.
    if let Some(text) = cli::unoptimized_note() {
        print_note(text);
    }
    banner.print()?;
    let demo = options.demo.then(|| Demo::begin(members.iter().map(Member::address).collect()));
    let outcome = tokio::select! {
        _ = stop.recv() => Ok(()),
        failed = supervise(members) => failed,
    };
    if let Some(demo) = demo {
        demo.stop().await;
    }
    outcome
}

/// Writes the demo's history, if the demo is on. It uses temporary brokers on random ports.
///
/// The brokers that the user watches would count an hour of events as the traffic of a few seconds.
/// That peak would flatten their charts for the next hour.
pub(super) async fn prepare_demo(options: &DevOptions, dir: &Path) -> io::Result<()> {
    if !options.demo {
        return Ok(());
    }
    print_note("writing the history of the demo");
    let mut members = Vec::new();
    for (id, port) in (1..).zip(free_ports(options.nodes)?) {
        members.push(Member::new(id, port, options, dir).hidden());
    }
    members.iter_mut().try_for_each(Member::start)?;
    let addresses: Vec<Address> = members.iter().map(Member::address).collect();
    let write = async {
        await_brokers(&addresses).await;
        demo::write_history(addresses.clone()).await
    };
    let failure = tokio::select! {
        written = Box::pin(write) => written.err(),
        _ = first_to_end(&mut members) => None,
        () = sleep(HISTORY_MAX) => None,
    };
    stop_all(&mut members).await;
    match failure {
        Some(Error::Invalid(reason)) => Err(io::Error::other(reason)),
        // Any other failure also occurs in the real start, and the demo then writes what is
        // missing.
        _ => Ok(()),
    }
}

fn free_ports(count: u16) -> io::Result<Vec<u16>> {
    let listeners = (0..count).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)));
    let listeners = listeners.collect::<io::Result<Vec<_>>>()?;
    listeners.iter().map(|listener| Ok(listener.local_addr()?.port())).collect()
}

/// Returns the directory of the cluster with this many brokers. `dir` is also the log dir of the
/// single broker, which ignores it.
fn cluster_dir(dir: &Path, nodes: u16) -> PathBuf {
    dir.join(DEV_CLUSTERS_DIR).join(format!("of-{nodes}"))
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
            if !member.is_running() {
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

/// Asks the brokers to stop, and waits for them. Those that take too long are killed when they are
/// dropped.
async fn stop_all(members: &mut [Member]) {
    for member in members.iter_mut() {
        member.request_stop();
    }
    let until = Instant::now() + STOP_MAX;
    while members.iter_mut().any(Member::is_running) && Instant::now() < until {
        sleep(POLL_INTERVAL / 4).await;
    }
}
