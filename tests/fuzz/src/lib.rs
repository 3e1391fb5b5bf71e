//! Helpers of the fuzz targets: a limit on allocations, and the layout of their inputs.

use std::alloc::{GlobalAlloc, Layout, System};

use schemas::{Format, Import, Source};

/// The size of the largest allowed allocation. No input is longer than 16 KiB, so only a parser
/// that trusts a declared length needs more.
const ALLOCATION_BYTES_MAX: usize = 64 << 20;

/// The line between the sections of an input.
const SEPARATOR: &[u8] = b"\n---\n";

/// An allocator that fails above [`ALLOCATION_BYTES_MAX`], which aborts the process. libFuzzer's
/// own limit works only with a sanitizer.
pub struct LimitedAllocator;

// SAFETY: each call is passed to the system's allocator unchanged, or reports a failure.
unsafe impl GlobalAlloc for LimitedAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if layout.size() > ALLOCATION_BYTES_MAX {
            return std::ptr::null_mut();
        }
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        unsafe { System.dealloc(pointer, layout) }
    }
}

/// Declares a fuzz target whose allocations are limited.
#[macro_export]
macro_rules! target {
    ($check:ident) => {
        #[global_allocator]
        static ALLOCATOR: $crate::LimitedAllocator = $crate::LimitedAllocator;
        libfuzzer_sys::fuzz_target!(|input: &[u8]| {
            let _: Option<()> = $check(input);
        });
    };
}

/// Removes the first section from an input, and returns it. The last section has no separator.
pub fn take_section<'a>(input: &mut &'a [u8]) -> &'a [u8] {
    let Some(end) = input.windows(SEPARATOR.len()).position(|window| window == SEPARATOR) else {
        return std::mem::take(input);
    };
    let section = &input[..end];
    *input = &input[end + SEPARATOR.len()..];
    section
}

/// Like [`take_section`], but returns `None` unless the section is UTF-8.
pub fn take_text<'a>(input: &mut &'a [u8]) -> Option<&'a str> {
    str::from_utf8(take_section(input)).ok()
}

/// Removes a schema from an input. It has three sections: a header, the text of its reference, and
/// its own text. The header has the format, then optionally the reference's name and any word that
/// marks the schema as stored.
pub fn take_source(input: &mut &[u8]) -> Option<Source> {
    let mut header = take_text(input)?.split(' ');
    let format = Format::named(header.next()?)?;
    let imported_text = take_text(input)?;
    let mut imports = Vec::new();
    if let Some(name) = header.next().filter(|name| !name.is_empty()) {
        imports.push(Import { name: name.into(), text: imported_text.into() });
    }
    let is_stored = header.next().is_some();
    Some(Source { format, text: take_text(input)?.into(), imports, is_stored })
}

/// Splits an object into its key, which is its first line, and its content.
pub fn split_object(input: &[u8]) -> Option<(&str, Vec<u8>)> {
    let end = input.iter().position(|byte| *byte == b'\n')?;
    Some((str::from_utf8(&input[..end]).ok()?, input[end + 1..].to_vec()))
}

/// Corrects the CRC-32 that follows the magic of an index, a directory or a backup. The fuzzer would
/// never get past it, but anyone who can write to the bucket can.
pub fn correct_checksum(bytes: &mut [u8]) {
    if let Some((header, body)) = bytes.split_first_chunk_mut::<8>() {
        header[4..].copy_from_slice(&crc32fast::hash(body).to_be_bytes());
    }
}
