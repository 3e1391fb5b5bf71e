//! `--zookeeper`: finds the brokers that are registered in ZooKeeper, or in a broker's ZooKeeper
//! service.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use client::platform::is_loopback;
use protocol::zookeeper::{Handshake, Reader, Writer, op};
use serde::Deserialize;

use crate::terminal::print_note;

/// The default port of ZooKeeper.
const ZOOKEEPER_PORT: u16 = 2181;
/// The default port of brokers.
pub(super) const BROKER_PORT: u16 = 9092;
/// The time limit for connecting, and for each response.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The maximum size of a response.
const RESPONSE_BYTES_MAX: u32 = 1 << 20;
/// The number of brokers that is enough for bootstrapping.
const BROKERS_MAX: usize = 5;

/// The document in `/brokers/ids/ID`. The host is null if the broker has no PLAINTEXT listener.
#[derive(Deserialize)]
struct Registration {
    host: Option<String>,
    port: i32,
}

/// Returns bootstrap servers for a connection string like `zk1:2181,zk2:2181/chroot`, or the error
/// of the last server.
pub(super) fn find_brokers(connect: &str) -> io::Result<String> {
    let (servers, chroot) = connect.split_at(connect.find('/').unwrap_or(connect.len()));
    let mut found = Err(io::Error::other("no server is named"));
    for server in servers.split(',').filter(|server| !server.is_empty()) {
        found = fetch_brokers(server, chroot.trim_end_matches('/'));
        if found.is_ok() {
            break;
        }
    }
    // Tutorials name the default ports of one machine. Any other address is not guessed, since it
    // might belong to another cluster.
    let host = connect.strip_suffix(&format!(":{ZOOKEEPER_PORT}")).unwrap_or(connect);
    match found {
        Err(error) if error.kind() == ErrorKind::ConnectionRefused && is_loopback(host) => {
            let brokers = format!("{host}:{BROKER_PORT}");
            print_note(format!(
                "ZooKeeper is not running at {connect}; using --bootstrap-server {brokers}."
            ));
            Ok(brokers)
        }
        found => found,
    }
}

fn fetch_brokers(server: &str, chroot: &str) -> io::Result<String> {
    let mut stream = connect(server)?;
    let session =
        Handshake { timeout_ms: 30_000, session: 0, password: &[0; 16], has_read_only: false };
    exchange(&mut stream, &session.to_request())?;
    let found = registered(&mut stream, &format!("{chroot}/brokers/ids"));
    // If this fails, the session expires.
    drop(exchange(&mut stream, &Writer::default().int(1).int(op::CLOSE).into_frame()));
    found
}

fn connect(server: &str) -> io::Result<TcpStream> {
    let has_port = server.contains(':') && !server.ends_with(']');
    let server = if has_port { server.to_owned() } else { format!("{server}:{ZOOKEEPER_PORT}") };
    let mut failure = io::Error::other(format!("{server} has no address"));
    for address in server.to_socket_addrs()? {
        match TcpStream::connect_timeout(&address, TIMEOUT) {
            Ok(stream) => return stream.set_read_timeout(Some(TIMEOUT)).map(|()| stream),
            // A refused connection is more informative than the error for an address family that
            // this machine lacks.
            Err(_) if failure.kind() == ErrorKind::ConnectionRefused => {}
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

fn registered(stream: &mut TcpStream, ids: &str) -> io::Result<String> {
    let Some(children) = read(stream, op::GET_CHILDREN, ids)? else {
        return Err(io::Error::other(format!("{ids} does not exist, or may not be read")));
    };
    let mut brokers = Vec::new();
    for id in Reader(&children).strings().map_err(io::Error::other)?.iter().take(BROKERS_MAX) {
        let Some(node) = read(stream, op::GET_DATA, &format!("{ids}/{id}"))? else { continue };
        let data = Reader(&node).buffer().map_err(io::Error::other)?.unwrap_or_default();
        let Registration { host, port } = serde_json::from_slice(data)?;
        brokers.extend(host.map(|host| {
            if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
        }));
    }
    if brokers.is_empty() {
        return Err(io::Error::other(format!("{ids} has no broker with a PLAINTEXT listener")));
    }
    Ok(brokers.join(","))
}

/// Reads a node. Returns the body of the response, or `None` if the server returns an error.
fn read(stream: &mut TcpStream, operation: i32, path: &str) -> io::Result<Option<Vec<u8>>> {
    let request = Writer::default().int(1).int(operation).string(path).flag(false);
    let response = exchange(stream, &request.into_frame())?;
    let mut reader = Reader(&response);
    let code = reader.int().and_then(|_xid| reader.long()).and_then(|_zxid| reader.int());
    Ok((code.map_err(io::Error::other)? == 0).then(|| reader.0.to_vec()))
}

fn exchange(stream: &mut TcpStream, request: &[u8]) -> io::Result<Vec<u8>> {
    stream.write_all(request)?;
    let mut length = [0; 4];
    stream.read_exact(&mut length).map_err(|error| {
        io::Error::other(format!("the server did not respond as ZooKeeper does ({error})"))
    })?;
    let length = u32::from_be_bytes(length);
    if length > RESPONSE_BYTES_MAX {
        return Err(io::Error::other("the server's response is not in ZooKeeper's format"));
    }
    let mut response = vec![0; length as usize];
    stream.read_exact(&mut response)?;
    Ok(response)
}
