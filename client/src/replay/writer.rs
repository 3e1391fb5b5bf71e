//! The writer of a replay, which commits jobs together with the position after their dead letters.

use std::time::Duration;

use super::position::{self, position_group};
use super::{Backlog, is_refusal};
use crate::admin::Admin;
use crate::boxed;
use crate::consumer::GroupMetadata;
use crate::error::Error;
use crate::producer::{Compression, Producer, ProducerOptions, Record};

/// The shortest transaction timeout. A replay that was killed holds back `read_committed` groups
/// until its transaction times out.
const TIMEOUT_MIN: Duration = Duration::from_secs(30);
/// The longest one, which is the default of `transaction.max.timeout.ms`.
const TIMEOUT_MAX: Duration = Duration::from_secs(15 * 60);
/// The producer's own limit for a record. The reader and the topic have lower ones.
const RECORD_BYTES_MAX: usize = 1 << 28;

/// The only writer for a share group.
#[derive(Debug)]
pub(super) struct Writer<'a> {
    admin: &'a Admin,
    group: &'a str,
    producer: Producer,
}

impl<'a> Writer<'a> {
    /// Fences any other replay of the group, and aborts its transaction.
    pub(super) async fn fence(admin: &'a Admin, group: &'a str) -> Result<Self, Error> {
        // A batch has at least one job, and a quota can make that one arbitrarily slow.
        let timeout = admin.cluster().options().operation_timeout.clamp(TIMEOUT_MIN, TIMEOUT_MAX);
        let options = ProducerOptions {
            transactional_id: Some(position_group(group)),
            transaction_timeout: timeout,
            delivery_timeout: timeout,
            // A job may have fitted into its topic only because it was compressed.
            compression: Compression::Zstd,
            request_bytes: RECORD_BYTES_MAX,
            buffer_bytes: RECORD_BYTES_MAX,
            create_topics: false,
            ..ProducerOptions::default()
        };
        let producer = Producer::new(admin.cluster().clone(), options)?;
        producer.init_transactions().await?;
        Ok(Self { admin, group, producer })
    }

    /// Marks the copy of the position as unfinished. The exact position is stored first, so that it
    /// can be missing only after it has expired.
    pub(super) async fn begin(&self, backlog: &Backlog) -> Result<(), Error> {
        self.commit(Vec::new(), backlog).await?;
        position::store_copy(self.admin, self.group, &backlog.position(), false).await
    }

    pub(super) async fn end(&self, backlog: &Backlog) -> Result<(), Error> {
        position::store_copy(self.admin, self.group, &backlog.position(), true).await
    }

    /// Writes the jobs and the position at which the backlog begins, or neither.
    #[boxed]
    pub(super) async fn commit(&self, jobs: Vec<Record>, backlog: &Backlog) -> Result<(), Error> {
        self.producer.begin_transaction()?;
        let Err(error) = self.write(jobs, backlog).await else {
            return self.producer.commit_transaction().await;
        };
        let aborted = self.producer.abort_transaction().await;
        // Only a refusal lets the replay continue. Any other error is more informative than that of
        // the abort.
        match aborted {
            Err(abort_error) if is_refusal(&error) => Err(abort_error),
            _ => Err(error),
        }
    }

    /// Aborts the transaction of a commit that was cancelled.
    pub(super) async fn abort(self) -> Result<(), Error> {
        self.producer.fence_own_epoch().await
    }

    async fn write(&self, jobs: Vec<Record>, backlog: &Backlog) -> Result<(), Error> {
        let mut deliveries = Vec::new();
        let mut errors = Vec::new();
        for job in jobs {
            match self.producer.send(job).await {
                Ok(delivery) => deliveries.push(delivery),
                Err(error) => errors.push(error),
            }
        }
        self.producer.flush().await;
        for delivery in deliveries {
            errors.extend(delivery.await.err());
        }
        // A refusal makes the records after it fail too, so it is the cause.
        if let Some(error) = errors.into_iter().min_by_key(|error| !is_refusal(error)) {
            return Err(error);
        }
        let group = position_group(self.group);
        let group = GroupMetadata { group, generation: -1, member: String::new(), instance: None };
        let sent = self.producer.send_offsets_to_transaction(&backlog.position(), &group).await;
        sent.map_err(|error| position::explain(&group.group, error))?;
        // This comes last: if the topic is deleted any later, the coordinator drops the offsets.
        backlog.check_topic(self.admin).await
    }
}
