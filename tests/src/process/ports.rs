//! Free ports for the brokers of a test.

use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering};

/// Below the kernel's ephemeral port range, so that an outgoing connection cannot take a port
/// between the check and its use.
const PORTS: Range<u32> = 10_000..32_000;

/// Returns a free port. Each call in a process returns a different one, because a broker's port is
/// chosen long before the broker starts.
pub fn free_port() -> u16 {
    static HANDED_OUT: AtomicU32 = AtomicU32::new(0);
    // Concurrent test processes start at port numbers that are far apart.
    let first = std::process::id().wrapping_mul(997);
    let next = || {
        let number = first.wrapping_add(HANDED_OUT.fetch_add(1, Ordering::Relaxed));
        u16::try_from(PORTS.start + number % (PORTS.end - PORTS.start)).expect("below 32,000")
    };
    let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
    let mut ports = std::iter::repeat_with(next).take(PORTS.len());
    ports.find(is_free).expect("the loopback interface has a free port")
}
