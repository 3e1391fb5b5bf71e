//! Metrics that are pushed to Graphite.

use anyhow::Result;
use sapwood_tests::peers::carbon::Carbon;
use sapwood_tests::process::{Sapwood, free_port, is_serving, wait};
use std::io::{BufRead, BufReader};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

/// Starts a broker that pushes metrics ten times a second, and has no HTTP port.
fn broker(graphite: SocketAddr) -> Sapwood {
    Sapwood::start_with(|properties| {
        properties
            .set("metrics.graphite", &graphite.to_string())
            .set("metrics.graphite.prefix", "test.b1")
            .set("metrics.graphite.interval.ms", "100");
    })
    .expect("a broker")
}

/// Accepts a connection, and returns its lines.
fn lines(listener: &TcpListener) -> impl Iterator<Item = String> + use<> {
    let (stream, _): (TcpStream, _) = listener.accept().expect("the broker connects");
    stream.set_read_timeout(Some(LIMIT)).expect("a socket");
    BufReader::new(stream).lines().map_while(Result::ok)
}

/// Parses a line with this name, and returns the value and the time.
fn sample(line: &str, name: &str) -> Option<(f64, i64)> {
    let mut parts = line.split(' ');
    let has_name = parts.next() == Some(name);
    let sample = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
    (has_name && parts.next().is_none()).then_some(sample)
}

#[test]
fn metrics_are_pushed_again_after_graphite_has_restarted() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    let began = wait::wall_ms() / 1000;
    let _broker = broker(listener.local_addr().expect("an address"));
    for name in ["test.b1.sapwood_broker_state", "test.b1.sapwood_connections.listener.PLAINTEXT"] {
        // The connection is dropped after the expected sample. The broker must reconnect to send
        // the next sample.
        let found = lines(&listener).find_map(|line| sample(&line, name));
        let (value, time) = found.expect("the connection stays open until the sample arrives");
        assert!(time >= began && (value - 3.0).abs() <= 3.0, "{name}: {value} at {time}");
    }
}

#[test]
fn a_broker_serves_while_graphite_is_down() {
    let address: SocketAddr = (Ipv4Addr::LOCALHOST, free_port()).into();
    let mut broker = broker(address);
    let is_logged = || broker_logged(&mut broker, "cannot send metrics to Graphite");
    wait::until("the warning", LIMIT, is_logged).expect("in time");
    assert!(is_serving(broker.address()));
    let listener = TcpListener::bind(address).expect("Graphite starts");
    assert!(lines(&listener).any(|line| sample(&line, "test.b1.sapwood_broker_state").is_some()));
    let is_logged = || broker_logged(&mut broker, "resumed sending metrics to Graphite");
    wait::until("the recovery", LIMIT, is_logged).expect("in time");
    let warnings = broker.child().output().matches("cannot send metrics to Graphite").count();
    assert!(warnings <= 2, "expected one warning per outage: {warnings}");
}

fn broker_logged(broker: &mut Sapwood, text: &str) -> Option<()> {
    broker.child().output().contains(text).then_some(())
}

#[test]
#[ignore = "soak tier"]
fn debians_graphite_stores_the_metrics() {
    let carbon = Carbon::start().expect("Carbon");
    let _broker = broker(carbon.address());
    let kept = || {
        let values = carbon.stored_values("test.b1.sapwood_broker_state").expect("whisper-fetch");
        (values.len() >= 3).then_some(values)
    };
    let values = wait::until("some seconds of samples", LIMIT, kept).expect("in time");
    assert!(values.iter().all(|value| [2.0, 3.0].contains(value)), "{values:?}");
    assert!(values.contains(&3.0));
}
