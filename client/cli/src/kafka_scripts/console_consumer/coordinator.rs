//! The formatters for the coordinators' topics, which print records as JSON.

use client::consumer::Record;
use client::coordinator_topics::{CoordinatorTopic, Undecodable};
use serde_json::{Value, json};

use crate::kafka_scripts::{JavaException, Output};

/// The kinds of records to print.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RecordKinds {
    /// Committed offsets.
    Offsets,
    /// Group metadata: members, protocol, generation.
    Groups,
    /// The state of transactional ids.
    Transactions,
    /// The members and partitions of share groups.
    ShareGroups,
    /// The progress of share groups.
    ShareStates,
}

impl RecordKinds {
    fn has(self, kind: i16) -> bool {
        match self {
            Self::Offsets => matches!(kind, 0 | 1),
            Self::Groups => kind == 2,
            Self::ShareGroups => matches!(kind, 10..=15),
            Self::Transactions | Self::ShareStates => true,
        }
    }

    fn topic(self) -> CoordinatorTopic {
        match self {
            Self::Offsets | Self::Groups | Self::ShareGroups => CoordinatorTopic::Offsets,
            Self::Transactions => CoordinatorTopic::Transactions,
            Self::ShareStates => CoordinatorTopic::ShareStates,
        }
    }

    pub(super) fn print(self, record: &Record, output: &mut Output) -> Result<(), JavaException> {
        let Some(key) = &record.key else { return Ok(()) };
        let decoded = match self.topic().decode(key, record.value.as_deref()) {
            Ok(decoded) => decoded,
            Err(Undecodable::Kind(_)) => return Ok(()),
            Err(error) => {
                let message =
                    format!("Could not read record at offset {} due to: {error}", record.offset);
                return Err(JavaException::runtime(message));
            }
        };
        if self.has(decoded.kind) {
            let value = decoded.value.map_or(
                Value::Null,
                |(version, fields)| json!({"version": version, "data": fields}),
            );
            let key = json!({"type": decoded.kind, "data": decoded.key});
            // Like Kafka, print the objects without line breaks between them.
            output.text(json!({"key": key, "value": value}));
        }
        Ok(())
    }
}
