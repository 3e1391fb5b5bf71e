//! Attacks that need a high limit on open files.

use std::fs;
use std::net::TcpStream;

use sapwood_tests::fixtures::siege::Siege;

#[test]
fn ten_thousand_idle_connections_are_supported() {
    let limits = fs::read_to_string("/proc/self/limits").expect("/proc/self/limits");
    let files =
        limits.lines().find(|line| line.starts_with("Max open files")).expect("a limit on files");
    let files: usize =
        files.split_whitespace().nth(3).and_then(|soft| soft.parse().ok()).unwrap_or(usize::MAX);
    assert!(files >= 11_000, "this test needs 11,000 open files, but the limit is {files}");
    let mut siege = Siege::begin();
    let held: Vec<TcpStream> =
        (0..10_000).map(|_| TcpStream::connect(siege.address()).expect("accepted")).collect();
    siege.check("10,000 idle connections");
    drop(held);
    siege.check("10,000 closed connections");
}
