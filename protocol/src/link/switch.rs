//! The messages between brokers while one of them changes a link.

use crate::extension::messages;
use crate::fields::{Field, FieldError, Reader, Writer};
use crate::ids::{
    Offset, PartitionIndex, ProducerId, TimestampMs, TopicId, TopicName, TopicPartition,
};

/// A request of the broker that runs a switch. Only the response to `Report` has any partitions.
#[derive(Debug)]
pub enum CoordinateSwitch {
    /// Asks for the progress of the partitions that the broker leads.
    Report {
        /// The topics, each with the change of state that the broker must have seen before it reports.
        topics: Vec<(TopicId, TimestampMs)>,
        /// True if the broker must first finish the requests that it admitted before that change.
        drains: bool,
    },
    /// Stores transactional ids that the broker coordinates.
    Import(Vec<ImportedProducer>),
    /// Waits until the broker has finished its current round of copying this link's group offsets.
    AwaitOffsets(String),
    /// Announces the groups that move if the switch succeeds, with true if they move to the source.
    Announce((Vec<MovingGroup>, bool)),
    /// Starts a round of copying this link's settings, if the broker is the one that copies them.
    CopySettings(String),
}

messages! {
    /// A transactional id at the source.
    #[derive(Debug)]
    ImportedProducer {
        /// The transactional id.
        id: String,
        /// Its producer.
        producer: ProducerId,
        /// The producer's epoch.
        epoch: i16,
        /// The timeout of its transactions.
        timeout_ms: i32,
        /// The outcome of its last transaction, if it had one.
        committed: Option<bool>,
    }

    /// A group as its old coordinator knew it.
    #[derive(Debug)]
    MovingGroup {
        /// The group id.
        id: String,
        /// The member ids, each with true if the member may own partitions.
        members: Vec<(String, bool)>,
    }

    /// The report of a partition's leader in this cluster.
    #[derive(Debug)]
    Progress {
        /// The topic.
        topic: TopicName,
        /// The partition.
        index: PartitionIndex,
        /// The high watermark.
        high_watermark: Offset,
        /// The offset up to which the records survive a power failure, as those acknowledged for `acks=all` do.
        durable: Offset,
        /// The log end offset.
        end: Offset,
        /// True if the source has acknowledged a forwarded batch that has not been copied yet, or if the end of the source's log is not
        /// known to be a copy of the end here.
        awaits_copy: bool,
        /// The producers that have recently written to the source directly.
        direct_writers: Vec<ProducerId>,
        /// True if at least `min.insync.replicas` replicas are in sync.
        has_replicas: bool,
        /// True if the leader's log directory accepts records.
        has_space: bool,
        /// The highest coordinator epoch among the transaction markers in the log, or −1 if there are none.
        coordinator_epoch: i32,
    }
}

impl Progress {
    /// Returns the partition that the report is about.
    pub fn partition(&self) -> TopicPartition {
        TopicPartition { topic: self.topic.clone(), partition: self.index }
    }
}

impl Default for CoordinateSwitch {
    fn default() -> Self {
        Self::Import(Vec::new())
    }
}

impl Field for CoordinateSwitch {
    fn read(input: &mut Reader) -> Result<Self, FieldError> {
        match input.read::<i8>()? {
            0 => Ok(Self::Report { topics: input.read()?, drains: input.read()? }),
            1 => input.read().map(Self::Import),
            2 => input.read().map(Self::AwaitOffsets),
            3 => input.read().map(Self::Announce),
            4 => input.read().map(Self::CopySettings),
            unknown => Err(FieldError::State(unknown)),
        }
    }

    fn write(&self, out: &mut Writer) {
        match self {
            Self::Report { topics, drains } => {
                write_variant(0, topics, out);
                out.write(drains);
            }
            Self::Import(producers) => write_variant(1, producers, out),
            Self::AwaitOffsets(link) => write_variant(2, link, out),
            Self::Announce(groups) => write_variant(3, groups, out),
            Self::CopySettings(link) => write_variant(4, link, out),
        }
    }
}

fn write_variant(code: i8, content: &impl Field, out: &mut Writer) {
    out.write(&code);
    out.write(content);
}
