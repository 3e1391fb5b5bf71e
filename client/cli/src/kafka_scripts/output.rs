//! Standard output and standard error, with the behaviour of Java's `System.out` and `System.err`.

use std::fmt::Display;
use std::io::{self, Stdout, Write};

use client::untrusted::printable_lines;

use super::JavaException;

/// The output of a tool. As in Java, errors in writing to standard output are ignored, since the
/// reader may have closed it. Tools that run indefinitely check for these errors.
#[derive(Debug)]
pub struct Output {
    out: io::BufWriter<Stdout>,
    /// True if output has been lost.
    has_failed: bool,
}

impl Output {
    pub(super) fn standard() -> Self {
        Self { out: io::BufWriter::with_capacity(64 << 10, io::stdout()), has_failed: false }
    }

    /// Prints a line to standard output.
    pub fn line(&mut self, text: impl Display) {
        self.has_failed |= writeln!(self.out, "{}", printable_lines(text)).is_err();
    }

    /// Prints text to standard output without a line break.
    pub fn text(&mut self, text: impl Display) {
        self.has_failed |= write!(self.out, "{}", printable_lines(text)).is_err();
    }

    /// Writes bytes to standard output. Only this method leaves control characters unescaped, so it
    /// is the one for records.
    pub fn bytes(&mut self, bytes: &[u8]) {
        self.has_failed |= self.out.write_all(bytes).is_err();
    }

    /// Flushes standard output, and prints a line to standard error.
    pub fn error(&mut self, text: impl Display) {
        self.flush();
        let _ = writeln!(io::stderr(), "{}", printable_lines(text));
    }

    /// Flushes standard output, and prints text to standard error without a line break.
    pub fn error_text(&mut self, text: impl Display) {
        self.flush();
        let _ = write!(io::stderr(), "{}", printable_lines(text));
    }

    /// Prints an uncaught exception like Java, and returns the exit code.
    pub fn uncaught(&mut self, exception: &JavaException) -> u8 {
        self.error(format!("Exception in thread \"main\" {exception}"));
        1
    }

    /// Prints only the message of a caught exception, and returns the exit code.
    pub(super) fn caught(&mut self, exception: &JavaException) -> u8 {
        self.error(exception.message());
        1
    }

    /// Flushes standard output.
    pub fn flush(&mut self) {
        self.has_failed |= self.out.flush().is_err();
    }

    /// Returns whether writing to standard output has failed, like Java's `checkError`.
    pub(super) fn has_failed(&mut self) -> bool {
        self.flush();
        self.has_failed
    }
}
