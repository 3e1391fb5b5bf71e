//! Escaping of control characters, which protects the terminal from untrusted names.

use std::io::{self, Write};

use client::untrusted::printable_lines;

use super::paint::spans;

/// A writer that escapes the control characters in text, except line feeds and tabs. JSON keeps its
/// meaning. Only the colours of [`paint`](super::paint()) pass.
#[derive(Debug)]
pub(crate) struct Escaping<W>(pub(crate) W);

impl<W: Write> Write for Escaping<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(bytes);
        for (code, span) in spans(&text) {
            self.0.write_all(code.as_bytes())?;
            self.0.write_all(printable_lines(span).as_bytes())?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::super::paint::{Tone, painted};
    use super::*;

    #[test]
    fn colour_codes_pass_through_and_a_name_cannot_forge_them() {
        let name = "\x1b_0000000000000000\x1b\\\x1b[32m";
        let mut out = Escaping(Vec::new());
        write!(out, "{}", painted(Tone::Bad, name)).expect("memory is writable");
        let escaped = name.replace('\x1b', r"\u001b");
        assert_eq!(String::from_utf8_lossy(&out.0), format!("\x1b[31m{escaped}\x1b[39m"));
    }
}
