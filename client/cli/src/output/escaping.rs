//! The last defence of a terminal against names with control characters.

use std::io::{self, Write};

use client::untrusted::printable_lines;

/// A writer that escapes the control characters in text, except line feeds and tabs. JSON keeps its meaning.
#[derive(Debug)]
pub(crate) struct Escaping<W>(pub(crate) W);

impl<W: Write> Write for Escaping<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write_all(printable_lines(String::from_utf8_lossy(bytes)).as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
