//! Checks whether a broker is serving, with the request that every broker answers first:
//! ApiVersions, version 0.

use super::wait::{self, TimedOut};
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

/// A broker that takes longer than this to answer is not serving.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Size, api key 18, version 0, correlation id 7, no client id.
const API_VERSIONS_V0: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 0xff, 0xff];

/// Returns whether the broker at `address` answers.
pub fn is_serving(address: SocketAddr) -> bool {
    advertised_apis(address).is_ok()
}

/// Waits until the broker at `address` answers.
pub fn wait_until_serving(address: SocketAddr, limit: Duration) -> Result<(), TimedOut> {
    wait::until(&format!("the broker at {address}"), limit, || is_serving(address).then_some(()))
}

/// Asks the broker for the keys of the APIs that it advertises.
fn advertised_apis(address: SocketAddr) -> io::Result<Vec<i16>> {
    let mut stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(&API_VERSIONS_V0)?;
    // Size, correlation id, error code, and the number of APIs.
    let mut head = [0; 14];
    stream.read_exact(&mut head)?;
    let [_, _, _, _, 0, 0, 0, 7, 0, 0, a, b, c, d] = head else {
        return Err(io::Error::other(format!("unexpected response: {head:?}")));
    };
    // Key, lowest and highest version.
    (0..u32::from_be_bytes([a, b, c, d]))
        .map(|_| {
            let mut entry = [0; 6];
            stream.read_exact(&mut entry)?;
            Ok(i16::from_be_bytes([entry[0], entry[1]]))
        })
        .collect()
}
