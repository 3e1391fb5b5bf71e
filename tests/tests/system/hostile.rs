//! Attacks that need a high limit on open files, or a control group.

use std::fs;
use std::net::TcpStream;
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use sapwood_tests::fixtures::attack_target::AttackTarget;
use sapwood_tests::hostile::{PASSWORD, Ports, Tenant, USER, fetch};
use sapwood_tests::process::{Cgroup, Properties, Sapwood, binary, is_serving, peak_bytes, wait};
use sapwood_tests::raw_client::{RawClient, one_record};
use tempfile::TempDir;

/// Held by a test that opens 10,000 connections. The limit on open files allows only one of them.
pub(super) static MANY_CONNECTIONS: Mutex<()> = Mutex::new(());

#[test]
fn ten_thousand_idle_connections_are_supported() {
    let limits = fs::read_to_string("/proc/self/limits").expect("/proc/self/limits");
    let files =
        limits.lines().find(|line| line.starts_with("Max open files")).expect("a limit on files");
    let files: usize =
        files.split_whitespace().nth(3).and_then(|soft| soft.parse().ok()).unwrap_or(usize::MAX);
    assert!(files >= 11_000, "this test needs 11,000 open files, but the limit is {files}");
    let _alone = MANY_CONNECTIONS.lock();
    let mut target = AttackTarget::begin();
    let held: Vec<TcpStream> =
        (0..10_000).map(|_| TcpStream::connect(target.address()).expect("accepted")).collect();
    target.check("10,000 idle connections");
    drop(held);
    target.check("10,000 closed connections");
}

#[test]
fn a_broker_with_512_mb_survives_the_hostile_tenant_and_serves_another_without_errors() {
    let dir = TempDir::new().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    let ports = Ports::configure(&mut properties);
    let cgroup = Cgroup::with_memory(512_000_000).expect("a control group");
    let mut command = cgroup.command();
    command.arg(binary().expect("the binary"));
    let mut broker = Sapwood::launch(&properties, command).expect("a broker");
    let serves = || is_serving(ports.open).then_some(());
    wait::until("the broker", Duration::from_secs(60), serves).expect("the broker serves");
    ports.add_user(USER, PASSWORD);
    ports.add_user("ada", "hers");
    ports.add_topic("orders", "ada");
    let mut tenant = Tenant::set_up(ports);

    let written = thread::scope(|scope| {
        let flood = scope.spawn(move || tenant.flood(100, Duration::from_secs(45)));
        let other = scope.spawn(move || {
            let mut client = RawClient::log_in(ports.logins, "ada", "hers");
            let mut written = 0;
            while !flood.is_finished() {
                write_and_read(&mut client, written);
                written += 1;
                wait::pause(Duration::from_millis(10));
            }
            flood.join().map(|()| written)
        });
        other.join()
    });

    assert_eq!(broker.ended(), None, "the broker has ended\n{}", broker.output_tail());
    let written = written.expect("the other tenant gets no error").expect("the attack ends");
    let peak_mib = peak_bytes(broker.pid()) >> 20;
    println!("{written} records; at most {peak_mib} MiB resident");
    // Near the limit, the kernel evicts the broker's code, and every tenant waits for seconds.
    assert!(peak_mib < 420, "{peak_mib} MiB were resident");
    let response = RawClient::log_in(ports.logins, "ada", "hers").call(12, &fetch("orders", 0));
    let partition = &response.responses[0].partitions[0];
    assert_eq!((partition.log_start_offset, partition.high_watermark), (0, written));
}

/// Writes a record, which must get this offset, and reads it back.
fn write_and_read(client: &mut RawClient, offset: i64) {
    let response = client.call(9, &one_record("orders", 60_000));
    let partition = &response.responses[0].partition_responses[0];
    assert_eq!((partition.error_code, partition.base_offset), (0, offset));
    let response = client.call(12, &fetch("orders", offset));
    assert_eq!(response.error_code, 0);
    let partition = &response.responses[0].partitions[0];
    assert_eq!(partition.error_code, 0);
    assert!(partition.records.as_ref().is_some_and(|records| !records.is_empty()));
}
