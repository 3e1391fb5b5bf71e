//! The scrubber, which periodically verifies all segments.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{CmdOutput, Sapwood, free_port, wait};

const LIMIT: Duration = Duration::from_secs(60);
const RATE: &str = "log.verify.io.max.bytes.per.second";

#[test]
fn the_scrubber_resumes_after_a_restart() {
    let http = SocketAddr::from(([127, 0, 0, 1], free_port()));
    let broker = Sapwood::start_with(|properties| {
        properties.set("http.listener", &http.to_string());
    });
    let mut broker = broker.expect("a broker");
    for (topic, records) in [("a", 3_000), ("b", 10)] {
        for command in [
            format!("topic create {topic} -p 1"),
            format!("bench produce -t {topic} --no-create -s 1000 -n {records}"),
        ] {
            let line = format!("{command} --brokers {}", broker.address());
            let output = CmdOutput::by_sapwood(&Vec::from_iter(line.split(' '))).expect("it runs");
            assert_eq!(output.code, Some(0), "{output:?}");
        }
    }
    let restarted = broker.restart_with(|properties| {
        properties.set("log.verify.interval.ms", "2000").set(RATE, "1000000");
    });
    restarted.expect("the broker restarts");
    let dir = broker.properties().log_dir();
    let position = || fs::read_to_string(dir.join("sapwood-scrub-position")).ok();
    wait::until("the scrubber to reach b", LIMIT, || position().filter(|it| it == "b 0 0\n"))
        .expect("in time");
    broker.stop().expect("the broker stops");

    let path = dir.join("b-0/00000000000000000000.log");
    let byte = fs::read(&path).expect("the segment exists")[500];
    let file = fs::OpenOptions::new().write(true).open(&path).expect("the segment exists");
    file.write_all_at(&[!byte], 500).expect("overwrite a byte");
    // At this rate, a pass that began with the first topic would never reach the second.
    let restarted = broker.restart_with(|properties| {
        properties.set(RATE, "1");
    });
    restarted.expect("the broker restarts");
    let damaged = || Samples::of(http).ok()?.get("sapwood_damaged_segments_total");
    wait::until("the damage to be found", LIMIT, || damaged().filter(|count| *count > 0.0))
        .expect("in time");
}
