//! A broker that does as little as possible: the baseline against which Sapwood is measured.
//!
//! It answers ApiVersions, claims in Metadata to lead every partition of every topic, and accepts
//! Produce requests: it checks each batch's CRC, writes the bytes to the page cache (one file for
//! all), and forgets them. It is not an example of how to write a broker: it trusts its input, uses
//! a thread per connection, and has no log to read from.
//!
//! `null-broker PORT FILE [PARTITIONS]`

mod requests;
mod wire;

use anyhow::{Context, Result};
use requests::Broker;
use std::fs::File;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::Arc;

/// The maximum size of a request: larger than any that a benchmark's client sends.
const FRAME_LIMIT: usize = 64 << 20;

#[expect(
    clippy::disallowed_methods,
    reason = "a thread for each connection is the simplest solution"
)]
fn main() -> Result<()> {
    let mut arguments = std::env::args().skip(1);
    let port: u16 =
        arguments.next().context("PORT FILE [PARTITIONS]")?.parse().context("the port")?;
    let path = arguments.next().context("PORT FILE [PARTITIONS]")?;
    let partitions =
        arguments.next().map_or(Ok(1), |count| count.parse()).context("the partitions")?;
    let file = File::create(&path).with_context(|| format!("create {path}"))?;
    let broker = Arc::new(Broker::new(port, partitions, file));
    for stream in TcpListener::bind((Ipv4Addr::LOCALHOST, port)).context("listen")?.incoming() {
        let stream = stream.context("accept")?;
        let broker = Arc::clone(&broker);
        // A client that disconnects ends only its own connection.
        std::thread::spawn(move || serve(stream, &broker).ok());
    }
    Ok(())
}

fn serve(mut stream: TcpStream, broker: &Broker) -> Result<()> {
    stream.set_nodelay(true)?;
    let mut frame = Vec::new();
    loop {
        let mut size = [0; 4];
        stream.read_exact(&mut size)?;
        let size = usize::try_from(i32::from_be_bytes(size))?;
        anyhow::ensure!(size <= FRAME_LIMIT, "a frame of {size} bytes");
        frame.resize(size, 0);
        stream.read_exact(&mut frame)?;
        if let Some(response) = broker.handle(&frame)? {
            stream.write_all(&response)?;
        }
    }
}
