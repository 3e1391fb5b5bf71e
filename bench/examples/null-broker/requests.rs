//! The three requests that the null broker answers.

use crate::wire::{Reader, Writer};
use anyhow::{Result, bail};
use protocol::crc32c::crc32c;
use std::fs::File;
use std::io::Write;
use std::sync::atomic::{AtomicI64, Ordering};

const PRODUCE: i16 = 0;
const METADATA: i16 = 3;
const API_VERSIONS: i16 = 18;
/// The API versions that the broker advertises. Fetch is listed because librdkafka infers support
/// for batch format 2 from it.
const VERSIONS: [(i16, i16, i16); 4] =
    [(PRODUCE, 0, 7), (1, 0, 11), (METADATA, 0, 4), (API_VERSIONS, 0, 0)];
const UNSUPPORTED_VERSION: i16 = 35;
const NODE: i32 = 1;
/// The position of a batch's CRC, and of the first byte that the CRC covers.
const CRC: usize = 17;
const COVERED: usize = 21;

/// The broker's entire state.
#[derive(Debug)]
pub(crate) struct Broker {
    port: u16,
    partitions: i32,
    file: File,
    next_offset: AtomicI64,
}

impl Broker {
    pub(crate) fn new(port: u16, partitions: i32, file: File) -> Self {
        Self { port, partitions, file, next_offset: AtomicI64::new(0) }
    }

    /// Returns the response to a request, or `None` if the client does not want one.
    pub(crate) fn handle(&self, frame: &[u8]) -> Result<Option<Vec<u8>>> {
        let mut request = Reader(frame);
        let key = request.i16()?;
        let version = request.i16()?;
        let correlation_id = request.i32()?;
        request.string()?;
        let response = Writer::for_response(correlation_id);
        match key {
            API_VERSIONS => Ok(Some(api_versions(response, version))),
            METADATA => self.metadata(response, &mut request, version).map(Some),
            PRODUCE => self.produce(response, &mut request, version),
            other => bail!("no answer to API {other}"),
        }
    }

    fn metadata(
        &self,
        response: Writer,
        request: &mut Reader<'_>,
        version: i16,
    ) -> Result<Vec<u8>> {
        let count = request.i32()?.max(0);
        let topics = (0..count).map(|_| request.string()).collect::<Result<Vec<_>>>()?;
        let response = if version >= 3 { response.i32(0) } else { response };
        let mut response = response.i32(1).i32(NODE).string(b"127.0.0.1").i32(i32::from(self.port));
        response = if version >= 1 { response.i16(-1) } else { response };
        response = if version >= 2 { response.string(b"null") } else { response };
        response = if version >= 1 { response.i32(NODE) } else { response };
        response = response.i32(count);
        for topic in topics {
            response = response.i16(0).string(topic);
            response = if version >= 1 { response.i8(0) } else { response };
            response = response.i32(self.partitions);
            for partition in 0..self.partitions {
                response =
                    response.i16(0).i32(partition).i32(NODE).i32(1).i32(NODE).i32(1).i32(NODE);
            }
        }
        Ok(response.frame())
    }

    fn produce(
        &self,
        response: Writer,
        request: &mut Reader<'_>,
        version: i16,
    ) -> Result<Option<Vec<u8>>> {
        if version >= 3 {
            request.string()?;
        }
        let acks = request.i16()?;
        let _timeout = request.i32()?;
        let topics = request.i32()?;
        let mut response = response.i32(topics);
        for _ in 0..topics {
            response = response.string(request.string()?);
            let partitions = request.i32()?;
            response = response.i32(partitions);
            for _ in 0..partitions {
                response = response.i32(request.i32()?).i16(0).i64(self.append(request.blob()?)?);
                response = if version >= 2 { response.i64(-1) } else { response };
                response = if version >= 5 { response.i64(0) } else { response };
            }
        }
        let response = if version >= 1 { response.i32(0) } else { response };
        Ok((acks != 0).then(|| response.frame()))
    }

    /// Checks the CRC, as any broker must, and writes the batch to the page cache.
    fn append(&self, batch: &[u8]) -> Result<i64> {
        let crc = Reader(&batch[CRC..]).i32()?;
        anyhow::ensure!(crc32c(&batch[COVERED..]) == crc as u32, "a batch with a wrong CRC");
        (&self.file).write_all(batch)?;
        Ok(self.next_offset.fetch_add(1, Ordering::Relaxed))
    }
}

fn api_versions(response: Writer, version: i16) -> Vec<u8> {
    let error = if version == 0 { 0 } else { UNSUPPORTED_VERSION };
    let response = response.i16(error).i32(VERSIONS.len() as i32);
    VERSIONS
        .iter()
        .fold(response, |response, &(key, min, max)| response.i16(key).i16(min).i16(max))
        .frame()
}
