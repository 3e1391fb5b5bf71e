//! Validates arbitrary bytes as a produced record set. It must never panic, and all records of an
//! accepted batch must be readable.
//!
//! The checksum is corrected first, because the fuzzer would otherwise never get past it.
#![no_main]

use bytes::Bytes;
use protocol::batch::batches;
use protocol::batch::header::{HEADER_LEN, at};
use protocol::batch::validate::{Rules, Valid, produced};
use protocol::crc32c::crc32c;
use protocol::ids::TimestampMs;

sapwood_fuzz::target!(check);

fn check(data: &[u8]) -> Option<()> {
    let mut bytes = data.to_vec();
    if bytes.len() >= HEADER_LEN {
        let length = (bytes.len() - 12) as i32;
        bytes[at::LENGTH..at::LENGTH + 4].copy_from_slice(&length.to_be_bytes());
        let crc = crc32c(&bytes[at::ATTRIBUTES..]);
        bytes[at::CRC..at::CRC + 4].copy_from_slice(&crc.to_be_bytes());
    }
    let bytes = Bytes::from(bytes);
    let limit = 1 << 20;
    for batch in batches(bytes.clone()).flatten() {
        if let Ok(records) = batch.records_within(limit) {
            records.for_each(drop);
        }
    }
    let rules = Rules { decompressed_len_max: limit, ..Rules::at(TimestampMs(0)) };
    if let Ok(Valid { batch, .. }) = produced(bytes, &rules) {
        let records = batch.records_within(limit).expect("an accepted batch decompresses");
        let read = records.map(|record| record.expect("an accepted record is valid")).count();
        assert_eq!(read, batch.header().record_count as usize);
        assert_eq!(batch.verify_crc(), Ok(()));
    }
    Some(())
}
