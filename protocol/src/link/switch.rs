//! The messages between brokers while one of them changes a link.

use crate::extension::messages;
use crate::fields::{Field, FieldError, Reader, Writer};
use crate::ids::{
    Offset, PartitionIndex, ProducerId, TimestampMs, TopicId, TopicName, TopicPartition,
};

/// A request of the broker that runs a switch. Only the response to `Report` has any partitions.
#[derive(Debug)]
pub enum CoordinateSwitch {
    /// Asks for the progress of the partitions that the broker leads. Each topic comes with the
    /// time of the change of state that the broker must have seen before it reports.
    Report(Vec<(TopicId, TimestampMs)>),
    /// Waits until the broker has finished its current pass of copying this link's group offsets.
    AwaitOffsets(String),
    /// Starts a pass of copying this link's settings, if the broker is the one that copies them.
    CopySettings(String),
}

messages! {
    /// The report of a partition's leader in this cluster.
    #[derive(Debug)]
    Progress {
        /// The topic.
        topic: TopicName,
        /// The partition.
        index: PartitionIndex,
        /// The offset up to which the records survive a power failure, as those acknowledged for
        /// `acks=all` do.
        durable: Offset,
        /// The log end offset.
        end: Offset,
        /// The producer of the last batch, if that was copied within the last few seconds.
        /// [`ProducerId::NONE`] stands for a producer without idempotence.
        recent_producer: Option<ProducerId>,
        /// True if at least `min.insync.replicas` replicas are in sync.
        has_replicas: bool,
        /// True if the leader's log directory accepts records.
        has_space: bool,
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
        Self::Report(Vec::new())
    }
}

impl Field for CoordinateSwitch {
    fn read(input: &mut Reader) -> Result<Self, FieldError> {
        match input.read::<i8>()? {
            0 => input.read().map(Self::Report),
            1 => input.read().map(Self::AwaitOffsets),
            2 => input.read().map(Self::CopySettings),
            unknown => Err(FieldError::State(unknown)),
        }
    }

    fn write(&self, out: &mut Writer) {
        match self {
            Self::Report(topics) => write_variant(0, topics, out),
            Self::AwaitOffsets(link) => write_variant(1, link, out),
            Self::CopySettings(link) => write_variant(2, link, out),
        }
    }
}

fn write_variant(code: i8, content: &impl Field, out: &mut Writer) {
    out.write(&code);
    out.write(content);
}
