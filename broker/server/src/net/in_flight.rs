//! The requests of one connection whose responses have not reached the outbox, in their order.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::api::RawResponse;

/// The memory of a request in progress besides its content: its futures, timers and waiters.
const PENDING_REQUEST_BYTES: usize = 3 << 10;

/// The memory of even the smallest complete response: its buffer, its list and its entry.
const RESPONSE_BYTES_MIN: usize = 512;

/// The capacity that an empty queue keeps, in entries. This memory has no reservation.
const IDLE_CAPACITY: usize = 8;

/// The queue, and the memory that it keeps alive.
#[derive(Default)]
pub(super) struct InFlight {
    entries: VecDeque<Entry>,
    request_bytes: usize,
    response_bytes: usize,
}

struct Entry {
    response: RawResponse,
    request_bytes: usize,
    response_bytes: usize,
    /// True if the response has been copied to the heap.
    is_detached: bool,
}

impl InFlight {
    /// Adds a request that holds `cost` bytes until its response is complete.
    pub(super) fn push(&mut self, response: RawResponse, cost: usize) {
        let mut request_bytes = 0;
        let mut response_bytes = 0;
        if let RawResponse::Ready(chunks) = &response {
            response_bytes = chunks.iter().map(Bytes::len).sum::<usize>().max(RESPONSE_BYTES_MIN);
        } else {
            request_bytes = cost + PENDING_REQUEST_BYTES;
        }
        self.request_bytes += request_bytes;
        self.response_bytes += response_bytes;
        let entry = Entry { response, request_bytes, response_bytes, is_detached: false };
        self.entries.push_back(entry);
    }

    pub(super) fn front_mut(&mut self) -> Option<&mut RawResponse> {
        self.entries.front_mut().map(|entry| &mut entry.response)
    }

    pub(super) fn pop_front(&mut self) {
        if let Some(entry) = self.entries.pop_front() {
            self.request_bytes -= entry.request_bytes;
            self.response_bytes -= entry.response_bytes;
        }
        if self.entries.is_empty() {
            self.entries.shrink_to(IDLE_CAPACITY);
        }
    }

    /// Returns whether the last request must get further before the next one is handled.
    pub(super) fn is_blocked(&self) -> bool {
        self.entries.back().is_some_and(|entry| matches!(entry.response, RawResponse::Running(_)))
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the memory of the requests that are in progress.
    pub(super) fn request_bytes(&self) -> usize {
        self.request_bytes
    }

    /// Returns the size of the complete responses that wait behind an incomplete one.
    pub(super) fn response_bytes(&self) -> usize {
        self.response_bytes
    }

    /// Copies the complete responses to the heap, so that they keep no file of a log alive.
    pub(super) fn detach(&mut self) {
        for entry in &mut self.entries {
            if let RawResponse::Ready(chunks) = &mut entry.response
                && !std::mem::replace(&mut entry.is_detached, true)
            {
                *chunks = vec![Bytes::from(chunks.concat())];
            }
        }
    }
}
