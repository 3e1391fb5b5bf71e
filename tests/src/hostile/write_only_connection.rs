//! A write-only connection, which sends the same bytes again and again, and never reads.

use std::io::{ErrorKind, Write};
use std::net::TcpStream;

/// The most repetitions. This is more than a broker accepts from a connection without responding.
const REPEATS_MAX: usize = 300;

/// A connection that never reads.
#[derive(Debug)]
pub struct WriteOnlyConnection {
    stream: TcpStream,
    bytes: Vec<u8>,
    sent: usize,
}

impl WriteOnlyConnection {
    pub(super) fn new(stream: TcpStream, bytes: Vec<u8>) -> Self {
        stream.set_nonblocking(true).expect("a socket that does not block");
        Self { stream, bytes, sent: 0 }
    }

    /// Sends the bytes that the socket accepts without waiting.
    pub fn push(&mut self) {
        let end = self.bytes.len() * REPEATS_MAX;
        while self.sent < end {
            match self.stream.write(&self.bytes[self.sent % self.bytes.len()..]) {
                Ok(count) => self.sent += count,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return,
                // The broker may close the connection.
                Err(_) => self.sent = end,
            }
        }
    }
}
