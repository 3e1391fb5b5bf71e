//! The console, over plain HTTP.

mod clients;
mod overview;
mod records;
mod shippers;
mod viewer;

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};

use client::producer::Record;
use sapwood_tests::fixtures::{console_client, log_viewer};
use sapwood_tests::process::{Sapwood, free_port, http, wait};

/// Health checks used to wait in the backlog until the silent connections timed out. The test shows
/// that the health check did not wait: a silent connection is still open after it.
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

/// The port closed the oldest connection of the address with the most, even if that was the only
/// one in use.
#[tokio::test]
async fn silent_connections_do_not_end_a_live_view() {
    let (_broker, client, topic, console_client) = log_viewer::start(1).await;
    let open = || {
        Some(console_client.open("/topics/t/tail?shown=0:0")).filter(|(_, it)| it.contains("200"))
    };
    let (view, _) = wait::until("a live view", console_client::LIMIT, open).expect("a live view");
    let connect = |_| TcpStream::connect(console_client.address).expect("a connection");
    let _silent: Vec<TcpStream> = (0..200).map(connect).collect();
    assert_eq!(console_client.get("/healthz").status, 200);

    view.set_read_timeout(Some(console_client::LIMIT)).expect("a timeout");
    client.write([Record::new(topic, "still here")]).await.expect("a record");
    // The id of an event has the offset after the last record.
    let mut lines = BufReader::new(view).lines().map_while(Result::ok);
    assert!(lines.any(|line| line.starts_with("id:") && line.ends_with("0:1")));
}
