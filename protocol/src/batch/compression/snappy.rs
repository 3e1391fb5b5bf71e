//! Snappy in the format of the xerial library, and as a single raw block.

use std::io::{self, Read, Write};

/// The magic bytes of the xerial format. Two version numbers of 4 bytes each follow.
const XERIAL_MAGIC: [u8; 8] = [0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0];
const XERIAL_HEADER_LEN: usize = 16;
/// The uncompressed length of a block, which is the default of the Java library.
const XERIAL_BLOCK_LEN: usize = 32 * 1024;

pub(super) fn compress_snappy<W: Write>(input: &mut impl Read, mut out: W) -> io::Result<W> {
    out.write_all(&XERIAL_MAGIC)?;
    out.write_all(&1i32.to_be_bytes())?;
    out.write_all(&1i32.to_be_bytes())?;
    let mut encoder = snap::raw::Encoder::new();
    let mut block = Vec::with_capacity(XERIAL_BLOCK_LEN);
    loop {
        block.clear();
        input.by_ref().take(XERIAL_BLOCK_LEN as u64).read_to_end(&mut block)?;
        if block.is_empty() {
            return Ok(out);
        }
        let compressed = encoder.compress_vec(&block).map_err(io::Error::other)?;
        out.write_all(&(compressed.len() as i32).to_be_bytes())?;
        out.write_all(&compressed)?;
    }
}

/// Decompresses snappy block by block, in either format.
pub(super) struct SnappyReader<'a> {
    rest: &'a [u8],
    framed: bool,
    block: Vec<u8>,
    read: usize,
}

impl<'a> SnappyReader<'a> {
    /// The maximum compression ratio. At best, a 3-byte snappy element expands to 64 bytes. A block
    /// that declares a higher ratio is invalid, and is rejected before memory is allocated.
    pub(super) const EXPANSION_MAX: usize = 22;

    pub(super) fn new(data: &'a [u8]) -> Self {
        let framed = data.starts_with(&XERIAL_MAGIC) && data.len() >= XERIAL_HEADER_LEN;
        let rest = if framed { data.get(XERIAL_HEADER_LEN..).unwrap_or_default() } else { data };
        Self { rest, framed, block: Vec::new(), read: 0 }
    }

    /// Decompresses the next block. Returns false at the end.
    fn next_block(&mut self) -> io::Result<bool> {
        let Some(compressed) = self.take_compressed_block()? else { return Ok(false) };
        let len = snap::raw::decompress_len(compressed).map_err(io::Error::other)?;
        if len > compressed.len().saturating_mul(Self::EXPANSION_MAX) {
            return Err(io::Error::other("a block declares an impossible size"));
        }
        self.block.resize(len, 0);
        self.read = 0;
        snap::raw::Decoder::new()
            .decompress(compressed, &mut self.block)
            .map_err(io::Error::other)?;
        Ok(true)
    }

    pub(super) fn take_compressed_block(&mut self) -> io::Result<Option<&'a [u8]>> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        if !self.framed {
            return Ok(Some(std::mem::take(&mut self.rest)));
        }
        // Streams can be concatenated: a header in place of a block begins the next one.
        while self.rest.starts_with(&XERIAL_MAGIC) && self.rest.len() > XERIAL_HEADER_LEN {
            self.rest = self.rest.get(XERIAL_HEADER_LEN..).unwrap_or_default();
        }
        let split = self.rest.split_first_chunk::<4>();
        let (len, rest) = split.ok_or_else(|| io::Error::other("a block length is truncated"))?;
        let len = usize::try_from(i32::from_be_bytes(*len)).map_err(io::Error::other)?;
        let (compressed, rest) =
            rest.split_at_checked(len).ok_or_else(|| io::Error::other("a block is truncated"))?;
        self.rest = rest;
        Ok(Some(compressed))
    }
}

impl Read for SnappyReader<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if out.is_empty() {
            return Ok(0);
        }
        while self.read == self.block.len() {
            if !self.next_block()? {
                return Ok(0);
            }
        }
        let ready = self.block.get(self.read..).unwrap_or_default();
        let len = ready.len().min(out.len());
        let from = ready.get(..len);
        let to = out.get_mut(..len);
        if let (Some(from), Some(to)) = (from, to) {
            to.copy_from_slice(from);
        }
        self.read += len;
        Ok(len)
    }
}
