//! The subdirectories of a log dir: partitions, and partitions that were deleted or set aside. The
//! name shows the kind.

use protocol::ids::{PartitionIndex, TopicName, TopicPartition};
use uuid::Uuid;

use super::TrashedLog;

const DELETE_SUFFIX: &str = "-delete";
const STRAY_SUFFIX: &str = "-stray";
const FUTURE_SUFFIX: &str = "-future";

/// The maximum length of a file name on common file systems.
const NAME_LENGTH_MAX: usize = 255;

/// Kafka's metadata log, which is stored among the partitions but is not one of them.
const CLUSTER_METADATA: &str = "__cluster_metadata";

/// The kinds of subdirectories in a log dir.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subdir {
    /// `<topic>-<partition>`: a partition's log.
    Partition(TopicPartition),
    /// `<topic>-<partition>.<32 digits>-delete`: it was deleted, or has moved to another log dir.
    /// Removal resumes at the next startup.
    Deleting(String),
    /// `<topic>-<partition>.<32 digits>-stray`: no topic claims it. It is left alone.
    Stray(String),
    /// `<topic>-<partition>.<32 digits>-future`: a copy of a partition that is
    /// [moving](super::Move) here from another log dir.
    Future(String),
    /// `<topic>-<partition>.<topic id>_<four numbers>-trash`: its topic was deleted, but [can be
    /// undeleted](super::TrashedLog).
    Trash(String),
}

impl Subdir {
    /// Parses a directory's name. Returns `None` for a directory of another kind.
    pub fn parse(name: &str) -> Option<Self> {
        let retired = |stem: &str| {
            stem.rsplit_once('.').is_some_and(|(partition_name, unique)| {
                !unique.is_empty() && partition_name.contains('-')
            })
        };
        let ends = |suffix| name.strip_suffix(suffix).is_some_and(retired);
        if ends(DELETE_SUFFIX) {
            return Some(Self::Deleting(name.into()));
        }
        if ends(STRAY_SUFFIX) {
            return Some(Self::Stray(name.into()));
        }
        if ends(FUTURE_SUFFIX) {
            return Some(Self::Future(name.into()));
        }
        if TrashedLog::parse(name).is_some() {
            return Some(Self::Trash(name.into()));
        }
        parse_partition(name).map(Self::Partition)
    }

    /// Returns the directory of a deleted partition that is still to be removed.
    pub fn deleting(partition: &TopicPartition, unique: Uuid) -> Self {
        Self::Deleting(retired_name(partition, unique, DELETE_SUFFIX))
    }

    /// Returns the directory of a partition that no topic claims.
    pub fn stray(partition: &TopicPartition, unique: Uuid) -> Self {
        Self::Stray(retired_name(partition, unique, STRAY_SUFFIX))
    }

    /// Returns the directory of a partition's copy, or `None` if the directory name would be too
    /// long.
    pub fn future(partition: &TopicPartition, unique: Uuid) -> Option<Self> {
        let name = format!("{partition}.{}{FUTURE_SUFFIX}", unique.simple());
        (name.len() <= NAME_LENGTH_MAX).then_some(Self::Future(name))
    }

    /// Returns the partition and the ID that were passed to [`Subdir::future`], or `None` for any
    /// other kind of directory.
    pub(super) fn as_future(&self) -> Option<(TopicPartition, Uuid)> {
        let Self::Future(name) = self else { return None };
        let (partition, unique) = name.strip_suffix(FUTURE_SUFFIX)?.rsplit_once('.')?;
        let partition = parse_partition(partition)?;
        let unique = Uuid::try_parse(unique).ok()?;
        (Self::future(&partition, unique).as_ref() == Some(self)).then_some((partition, unique))
    }

    /// Returns the directory's name.
    pub fn name(&self) -> String {
        match self {
            Self::Partition(partition) => partition.to_string(),
            Self::Deleting(name) | Self::Stray(name) | Self::Future(name) | Self::Trash(name) => {
                name.clone()
            }
        }
    }
}

/// Parses `<topic>-<partition>`. Only the canonical form is valid: `a-01` and `a-+1` would be
/// aliases of the same partition.
pub(super) fn parse_partition(name: &str) -> Option<TopicPartition> {
    let (topic, digits) = name.rsplit_once('-')?;
    let partition: i32 = digits.parse().ok()?;
    let topic = TopicName::new(topic).ok().filter(|topic| topic.as_str() != CLUSTER_METADATA)?;
    let parsed = TopicPartition { topic, partition: PartitionIndex(partition) };
    (partition >= 0 && parsed.to_string() == name).then_some(parsed)
}

/// Builds the name as Kafka does: if it would be too long, the topic is truncated.
pub(super) fn retired_name(partition: &TopicPartition, unique: Uuid, suffix: &str) -> String {
    let rest = format!("-{}.{}{suffix}", partition.partition, unique.simple());
    let topic_len_max = NAME_LENGTH_MAX - rest.len();
    let topic: String = partition.topic.chars().take(topic_len_max).collect();
    topic + &rest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn partition(name: &str) -> TopicPartition {
        parse_partition(name).expect("a partition's name")
    }

    #[test]
    fn subdir_names_are_recognised_and_round_trip() {
        let topic = "apache-logs.x";
        assert_eq!(
            Subdir::parse("apache-logs.x-12"),
            Some(Subdir::Partition(partition("apache-logs.x-12")))
        );
        assert_eq!(partition("apache-logs.x-12").topic.as_str(), topic);
        for subdir in [
            Subdir::Partition(partition("__consumer_offsets-49")),
            Subdir::deleting(&partition("a-0"), Uuid::from_u128(7)),
            Subdir::stray(&partition("a-0"), Uuid::from_u128(7)),
        ] {
            assert_eq!(Subdir::parse(&subdir.name()), Some(subdir));
        }
        assert_eq!(
            Subdir::deleting(&partition("a-0"), Uuid::from_u128(7)).name(),
            "a-0.00000000000000000000000000000007-delete"
        );
        assert!(matches!(Subdir::parse("a-0.0123-future"), Some(Subdir::Future(_))));
    }

    #[test]
    fn other_directories_are_ignored() {
        for name in [
            "lost+found",
            "a",
            "a-",
            "-1",
            "a-01",
            "a-+1",
            "a--",
            "a-x",
            "a-4294967296",
            "__cluster_metadata-0",
            "raft",
        ] {
            assert_eq!(Subdir::parse(name), None, "{name}");
        }
    }

    #[test]
    fn a_topic_may_be_named_like_a_retired_subdir() {
        assert_eq!(
            Subdir::parse("a-0.x-delete-3"),
            Some(Subdir::Partition(partition("a-0.x-delete-3")))
        );
    }

    #[test]
    fn the_longest_topic_can_still_be_deleted() {
        let name = format!("{}-2147483647", "x".repeat(TopicName::LENGTH_MAX));
        let deleting = Subdir::deleting(&partition(&name), Uuid::from_u128(u128::MAX)).name();
        assert_eq!(deleting.len(), NAME_LENGTH_MAX);
        assert!(matches!(Subdir::parse(&deleting), Some(Subdir::Deleting(_))));
    }
}
