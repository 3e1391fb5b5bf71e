//! The response to a fetch: all requested partitions or, within a fetch session, only those that
//! have changed.

use std::sync::Arc;

use bytes::Bytes;
use engine::partition::{Isolation, PartitionRequest, Reader};
use parking_lot::Mutex;
use protocol::messages::fetch_response::{
    AbortedTransaction, EpochEndOffset, FetchableTopicResponse, PartitionData,
};
use protocol::messages::{BrokerId, FetchResponse, ProducerId, TopicName};
use protocol::{ErrorCode, replication};
use uuid::Uuid;

use super::Attempt;
use super::results::{PartitionResult, Records};
use crate::api::convert::wire;
use crate::api::records::fetch_sessions::{
    Key, Report, SentState, Session, SessionState, TopicKey,
};

/// Returns the size of each topic's records, with the topic's name and id.
pub(super) fn sizes(response: &FetchResponse) -> impl Iterator<Item = (&str, Uuid, usize)> {
    response.responses.iter().map(|topic| {
        let records = topic.partitions.iter();
        let records = records.filter_map(|partition| partition.records.as_ref());
        (&*topic.topic.0, topic.topic_id, records.map(Bytes::len).sum())
    })
}

/// The parts of a request that determine the format of the response.
#[derive(Debug)]
pub(super) struct Responder {
    version: i16,
    session_state: SessionState,
    /// The number of the fetch in its session.
    fetch: u64,
}

impl Responder {
    pub(super) fn new(version: i16, session_state: SessionState) -> Self {
        let fetch = match &session_state {
            SessionState::Sessionless(_) | SessionState::Created(..) => 0,
            SessionState::Continued(_, session) => session.lock().latest_fetch(),
        };
        Self { version, session_state, fetch }
    }

    pub(super) fn session(&self) -> Option<&Arc<Mutex<Session>>> {
        match &self.session_state {
            SessionState::Sessionless(_) => None,
            SessionState::Created(_, session) | SessionState::Continued(_, session) => {
                Some(session)
            }
        }
    }

    /// Returns the partitions of a fetch without a session, to change its next reads.
    pub(super) fn wanted_mut(&mut self) -> &mut [(Key, PartitionRequest)] {
        match &mut self.session_state {
            SessionState::Sessionless(wanted) => wanted,
            SessionState::Created(..) | SessionState::Continued(..) => &mut [],
        }
    }

    /// Builds the response.
    pub(super) fn respond(&self, reader: Reader, attempt: Attempt) -> FetchResponse {
        let Attempt { results, pass, .. } = attempt;
        let (session_id, incremental) = match &self.session_state {
            SessionState::Sessionless(_) => (0, false),
            SessionState::Created(id, _) => (*id, false),
            SessionState::Continued(id, _) => (*id, true),
        };
        let mut session = self.session().map(|session| session.lock());
        if let Some(session) = &mut session
            && let Some(served) = last_served(&results)
        {
            session.rotate(served);
        }
        let mut topics: Vec<(TopicKey, FetchableTopicResponse)> = Vec::new();
        let mut results = results.into_iter();
        while let Some(result) = results.next() {
            let is_wanted = result.is_wanted();
            let PartitionResult { key, outcome } = result;
            let mut data = partition(reader, key.1.get(), outcome);
            // Older clients do not know this error, and would not retry.
            if self.version < 6 && data.error_code == ErrorCode::KafkaStorageError.code() {
                data.error_code = ErrorCode::NotLeaderOrFollower.code();
            }
            let diverges = data.diverging_epoch.epoch >= 0;
            let has_update = has_records(&data) || diverges || data.preferred_read_replica.0 >= 0;
            let must_send = session.as_mut().is_none_or(|session| {
                session.record_sent(
                    &key,
                    pass,
                    Report { fetch: self.fetch, state: sent_state(&data), has_update, is_wanted },
                )
            });
            if !must_send && incremental {
                continue;
            }
            match topics.last_mut() {
                Some((last, topic)) if *last == key.0 => topic.partitions.push(data),
                _ => {
                    let mut topic = topic(&key.0, data);
                    if !incremental {
                        let others = results.as_slice().iter();
                        let same = others.take_while(|other| other.key.0 == key.0);
                        topic.partitions.reserve_exact(same.count());
                    }
                    topics.push((key.0.clone(), topic));
                }
            }
        }
        let responses = topics.into_iter().map(|(_, topic)| topic).collect();
        // The field exists since version 7.
        let session_id = if self.version >= 7 { session_id } else { 0 };
        FetchResponse::default().with_session_id(session_id).with_responses(responses)
    }
}

/// Returns the last partition that gets records before one is left out. That one comes first in the
/// next fetch, where any batch fits.
fn last_served(results: &[PartitionResult]) -> Option<&Key> {
    let from_first = results.iter().skip_while(|result| !result.has_records());
    let in_a_row = from_first.take_while(|result| result.has_records() || !result.is_wanted());
    in_a_row.filter(|result| result.has_records()).last().map(|result| &result.key)
}

/// Returns the response for a top-level error.
pub(super) fn failed(code: ErrorCode) -> FetchResponse {
    FetchResponse::default().with_error_code(code.code())
}

fn topic(key: &TopicKey, first: PartitionData) -> FetchableTopicResponse {
    let topic = FetchableTopicResponse::default().with_partitions(vec![first]);
    match key {
        TopicKey::Name(name) => topic.with_topic(TopicName(wire(name))),
        TopicKey::Id(id) => topic.with_topic_id(id.0),
    }
}

fn partition(
    reader: Reader,
    index: i32,
    outcome: Result<Box<Records>, ErrorCode>,
) -> PartitionData {
    let data = PartitionData::default().with_partition_index(index);
    match outcome {
        Ok(records) => {
            // A `read_committed` consumer gets a list even if there are no records.
            let is_committed = matches!(reader, Reader::Consumer(Isolation::ReadCommitted));
            let aborted = is_committed.then(|| {
                let aborted = records.aborted.iter().map(|transaction| {
                    AbortedTransaction::default()
                        .with_producer_id(ProducerId(transaction.producer_id.get()))
                        .with_first_offset(transaction.first_offset.get())
                });
                aborted.collect()
            });
            let data = match records.diverging {
                Some((epoch, end)) => data.with_diverging_epoch(
                    EpochEndOffset::default().with_epoch(epoch.get()).with_end_offset(end.get()),
                ),
                None => data,
            };
            let data = match records.preferred_replica {
                Some(preferred_replica) => {
                    data.with_preferred_read_replica(BrokerId(preferred_replica.get()))
                }
                None => data,
            };
            let data = data.with_high_watermark(records.offsets.high_watermark.get());
            // A follower copies only the local log.
            let (data, start) = match reader {
                Reader::Replica { .. } => {
                    (for_follower(data, &records), records.offsets.local_start)
                }
                Reader::Consumer(_) => (data, records.offsets.start),
            };
            data.with_last_stable_offset(records.offsets.last_stable.get())
                .with_log_start_offset(start.get())
                .with_aborted_transactions(aborted)
                .with_records(Some(records.bytes))
        }
        Err(code) => data
            .with_error_code(code.code())
            .with_high_watermark(-1)
            .with_last_stable_offset(-1)
            .with_log_start_offset(-1)
            .with_aborted_transactions(None)
            .with_records(Some(bytes::Bytes::new())),
    }
}

/// Adds the fields that only followers get.
fn for_follower(data: PartitionData, records: &Records) -> PartitionData {
    let data = replication::with_all_synced(data, records.offsets.synced);
    if records.is_sync_awaited { replication::with_sync_awaited(data) } else { data }
}

fn sent_state(data: &PartitionData) -> SentState {
    SentState {
        high_watermark: data.high_watermark,
        last_stable_offset: data.last_stable_offset,
        all_synced: replication::all_synced(data).get(),
        log_start_offset: data.log_start_offset,
        error_code: data.error_code,
    }
}

fn has_records(data: &PartitionData) -> bool {
    data.records.as_ref().is_some_and(|records| !records.is_empty())
}
