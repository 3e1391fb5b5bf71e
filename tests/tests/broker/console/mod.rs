//! The console, over plain HTTP.

mod changes;
mod clients;
mod exposure;
mod memory;
mod overview;
mod queues;
mod records;
mod rights;
mod secured;
mod viewer;
mod visitor;

use std::io::Write;
use std::net::{SocketAddr, TcpStream};

use sapwood_tests::process::{Sapwood, free_port, http};

/// Health checks used to wait in the backlog until the silent connections timed out. The test shows that the health check did not wait: a
/// silent connection is still open after it.
#[test]
fn silent_connections_do_not_delay_health_checks() {
    let address = SocketAddr::from(([127, 0, 0, 1], free_port()));
    let broker = Sapwood::start_with(|properties| {
        properties.set("http.listener", &address.to_string());
    });
    let _broker = broker.expect("a broker");
    let connect = |_| TcpStream::connect(address).expect("a connection");
    let mut silent: Vec<TcpStream> = (0..200).map(connect).collect();
    assert_eq!(http::get(address, "/healthz").expect("a response").status, 200);

    let survivor = &mut silent[100];
    survivor.write_all(b"GET /healthz HTTP/1.0\r\n\r\n").expect("the request is sent");
    let response = std::io::read_to_string(survivor).expect("a response");
    assert!(response.starts_with("HTTP/1.0 200"), "{response}");
}
