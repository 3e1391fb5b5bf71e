//! Reading records from standard input or a file, on a separate thread. Each record ends with a
//! line break, or with the terminator that the input format specifies.

use std::fs::File;
use std::io::{self, BufRead, Read};
use std::path::Path;

use bytes::Bytes;
use tokio::sync::mpsc;

use crate::failure::Failure;

/// The number of chunks that are read ahead.
const CHUNKS_AHEAD: usize = 4;
/// The maximum number of lines in a chunk.
const CHUNK_LINES_MAX: usize = 512;

/// A group of lines that were read together, without waiting for more input.
pub(super) type Chunk = Result<Vec<Bytes>, Failure>;

/// Reads lines that end with `end` from a file or standard input.
pub(super) fn chunks(file: Option<&Path>, end: &[u8]) -> Result<mpsc::Receiver<Chunk>, Failure> {
    match file {
        Some(path) => {
            let reading = || format!("read {}", path.display());
            let file = File::open(path).map_err(|error| Failure::other(&reading(), &error))?;
            Ok(spawn_reader(file, end))
        }
        None => Ok(spawn_reader(io::stdin(), end)),
    }
}

/// Reads the lines of standard input.
pub(super) fn lines() -> mpsc::Receiver<Chunk> {
    spawn_reader(io::stdin(), b"\n")
}

/// Reads lines on a separate thread.
fn spawn_reader(input: impl Read + Send + 'static, end: &[u8]) -> mpsc::Receiver<Chunk> {
    let (sender, receiver) = mpsc::channel(CHUNKS_AHEAD);
    let end = end.to_vec();
    tokio::task::spawn_blocking(move || {
        let mut input = io::BufReader::with_capacity(256 << 10, input);
        loop {
            let chunk = read_chunk(&mut input, &end);
            let done = !matches!(&chunk, Ok(texts) if !texts.is_empty());
            let chunk = chunk.map_err(|error| Failure::other("read the input", &error));
            let empty = chunk.as_ref().is_ok_and(Vec::is_empty);
            if (!empty && sender.blocking_send(chunk).is_err()) || done {
                return;
            }
        }
    });
    receiver
}

/// Reads at least one line, and all others that are available without waiting.
fn read_chunk<R: Read>(input: &mut io::BufReader<R>, end: &[u8]) -> io::Result<Vec<Bytes>> {
    let last = end.last().copied().unwrap_or(b'\n');
    let mut texts = Vec::new();
    loop {
        let mut text = Vec::new();
        while !text.ends_with(end) && input.read_until(last, &mut text)? > 0 {}
        if text.is_empty() {
            return Ok(texts);
        }
        if text.ends_with(end) {
            text.truncate(text.len() - end.len());
        }
        texts.push(Bytes::from(text));
        if texts.len() >= CHUNK_LINES_MAX || !input.buffer().contains(&last) {
            return Ok(texts);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(input: &[u8], end: &[u8]) -> Vec<Bytes> {
        let mut input = io::BufReader::new(input);
        let mut texts = Vec::new();
        loop {
            let chunk = read_chunk(&mut input, end).expect("memory is readable");
            if chunk.is_empty() {
                return texts;
            }
            texts.extend(chunk);
        }
    }

    #[test]
    fn lines_are_split_at_terminators_and_the_last_may_lack_one() {
        assert_eq!(texts(b"a\n\nb", b"\n"), ["a", "", "b"]);
        assert_eq!(texts(b"a\nb;\nc;\n", b";\n"), ["a\nb", "c"]);
        assert_eq!(texts(b"a\0b\0", b"\0"), ["a", "b"]);
    }
}
