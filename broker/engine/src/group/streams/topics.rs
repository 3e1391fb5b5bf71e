//! The topics of a topology: the partition counts of its internal topics, and with them its tasks.

use std::collections::{BTreeMap, BTreeSet};

use protocol::fields::text;
use protocol::ids::TopicName;
use protocol::messages::streams::{
    Status, StreamsGroupHeartbeatRequest, Subtopology, TopicInfo, Topology,
};
use protocol::{ErrorCode, StrBytes};

use crate::machine::ApiError;
use crate::metadata::Image;

/// The maximum number of subtopologies.
const SUBTOPOLOGIES_MAX: usize = 1_000;
/// The maximum number of topics in all lists of a topology.
const TOPICS_MAX: usize = 10_000;
/// The maximum number of partitions in the sources of all subtopologies. A response lists each one
/// that an endpoint serves.
const SOURCE_PARTITIONS_MAX: i64 = 200_000;
/// The maximum length of the id of a subtopology, which is compared for each of its tasks. Kafka
/// Streams uses numbers.
const SUBTOPOLOGY_ID_MAX: usize = 255;
/// The maximum number of tasks. A small topology could otherwise keep the coordinator busy for
/// minutes.
const TASKS_MAX: i64 = 50_000;

const MISSING_SOURCE_TOPICS: i8 = 1;
const INCORRECTLY_PARTITIONED_TOPICS: i8 = 2;
/// The status of a group whose internal topics do not exist yet.
pub const MISSING_INTERNAL_TOPICS: i8 = 3;

/// A topology, applied to the topics of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// The number of tasks of each subtopology, and whether they have a state. Empty unless the
    /// topics are ready.
    pub(super) tasks: BTreeMap<StrBytes, (i32, bool)>,
    /// The partition counts of the sources and of the internal topics, as far as they are known.
    pub counts: BTreeMap<StrBytes, i32>,
    /// The internal topics to create.
    pub missing: Vec<TopicInfo>,
    /// The reason why the topics are not ready.
    pub status: Option<Status>,
}

pub(super) fn sources(subtopology: &Subtopology) -> impl Iterator<Item = &StrBytes> {
    subtopology
        .source_topics
        .iter()
        .chain(subtopology.repartition_source_topics.iter().map(|topic| &topic.name))
}

fn internal(subtopology: &Subtopology) -> impl Iterator<Item = &TopicInfo> {
    subtopology.repartition_source_topics.iter().chain(&subtopology.state_changelog_topics)
}

fn invalid(reason: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::StreamsInvalidTopology, reason)
}

/// Checks the length of each id of a subtopology in a request.
pub(super) fn check_ids(request: &StreamsGroupHeartbeatRequest) -> Result<(), ApiError> {
    let subtopologies = request.topology.iter().flat_map(|topology| &topology.subtopologies);
    let tasks = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
    let offsets = [&request.task_offsets, &request.task_end_offsets];
    let mut ids = (subtopologies.map(|subtopology| &subtopology.subtopology_id))
        .chain(tasks.into_iter().flatten().flatten().map(|item| &item.subtopology_id))
        .chain(offsets.into_iter().flatten().flatten().map(|item| &item.subtopology_id));
    if ids.any(|id| id.len() > SUBTOPOLOGY_ID_MAX) {
        return Err(invalid(format!(
            "The id of a subtopology has at most {SUBTOPOLOGY_ID_MAX} bytes."
        )));
    }
    Ok(())
}

/// Checks a topology by itself.
pub(super) fn check(topology: &Topology) -> Result<(), ApiError> {
    let subtopologies = &topology.subtopologies;
    let ids =
        BTreeSet::from_iter(subtopologies.iter().map(|subtopology| &subtopology.subtopology_id));
    if subtopologies.len() > SUBTOPOLOGIES_MAX
        || ids.len() < subtopologies.len()
        || topology.epoch < 0
    {
        return Err(invalid(format!(
            "A topology needs an epoch, and has at most {SUBTOPOLOGIES_MAX} subtopologies with different ids."
        )));
    }
    if topology.topics().count() > TOPICS_MAX {
        return Err(invalid(format!("A topology lists at most {TOPICS_MAX} topics.")));
    }
    for subtopology in subtopologies {
        let mut names = sources(subtopology)
            .chain(&subtopology.repartition_sink_topics)
            .chain(internal(subtopology).map(|topic| &topic.name));
        let is_in = |indexes: &[i16], len: usize| {
            indexes.iter().all(|index| usize::try_from(*index).is_ok_and(|index| index < len))
        };
        let mut groups = subtopology.copartition_groups.iter();
        if !subtopology.source_topic_regex.is_empty() {
            let reason = "Regular expressions for source topics are not supported.";
            return Err(ApiError::new(ErrorCode::InvalidRequest, reason));
        } else if let Some(name) =
            names.find(|name| TopicName::new(name).ok().is_none_or(|name| name.is_internal()))
        {
            return Err(invalid(format!("A topology cannot use the topic {:?}.", name.as_str())));
        } else if sources(subtopology).next().is_none()
            || subtopology.state_changelog_topics.iter().any(|topic| topic.partitions != 0)
        {
            return Err(invalid(
                "A subtopology needs a source, and must not set the partitions of its changelogs.",
            ));
        } else if !groups.all(|group| {
            is_in(&group.source_topics, subtopology.source_topics.len())
                && is_in(
                    &group.repartition_source_topics,
                    subtopology.repartition_source_topics.len(),
                )
        }) {
            return Err(invalid(
                "A copartition group names a source that its subtopology does not have.",
            ));
        }
    }
    Ok(())
}

/// Applies a topology to the topics of the cluster.
///
/// # Errors
/// Fails if the partition count of a repartition topic cannot be derived, or if there are too many
/// tasks or partitions.
pub fn lay_out(topology: &Topology, image: &Image) -> Result<Layout, ApiError> {
    let subtopologies = &topology.subtopologies;
    let layout = count_partitions(subtopologies, image)?;
    let counts = subtopologies.iter().flat_map(sources).filter_map(|name| layout.counts.get(name));
    if counts.map(|count| i64::from(*count)).sum::<i64>() > SOURCE_PARTITIONS_MAX {
        return Err(invalid(format!(
            "A topology reads at most {SOURCE_PARTITIONS_MAX} partitions."
        )));
    }
    Ok(layout)
}

fn count_partitions(subtopologies: &[Subtopology], image: &Image) -> Result<Layout, ApiError> {
    let mut layout = Layout::default();
    let existing = |name: &StrBytes| image.topic(name).map(|topic| topic.partitions.len() as i32);
    let external = || subtopologies.iter().flat_map(|subtopology| &subtopology.source_topics);
    let absent = Vec::from_iter(
        external().filter(|name| existing(name).is_none()).map(|name| name.as_str()),
    );
    if !absent.is_empty() {
        return Ok(layout.failed(
            MISSING_SOURCE_TOPICS,
            &format!("Source topics {} are missing.", first(&absent)),
        ));
    }
    layout.counts.extend(external().filter_map(|name| Some((name.clone(), existing(name)?))));
    layout.derive_repartitions(subtopologies)?;
    if let Some(reason) =
        subtopologies.iter().find_map(|subtopology| layout.copartition(subtopology).err())
    {
        return Ok(layout.failed(INCORRECTLY_PARTITIONED_TOPICS, &reason));
    }
    let external = BTreeSet::from_iter(external());
    for subtopology in subtopologies {
        let tasks = layout.widest_source(subtopology).unwrap_or(0);
        layout.tasks.insert(
            subtopology.subtopology_id.clone(),
            (tasks, !subtopology.state_changelog_topics.is_empty()),
        );
        // A source may serve as its own changelog.
        for topic in subtopology
            .state_changelog_topics
            .iter()
            .filter(|topic| !external.contains(&topic.name))
        {
            layout
                .counts
                .entry(topic.name.clone())
                .and_modify(|count| *count = tasks.max(*count))
                .or_insert(tasks);
        }
    }
    if layout.tasks.values().map(|(count, _)| i64::from(*count)).sum::<i64>() > TASKS_MAX {
        return Err(invalid(format!("A topology has at most {TASKS_MAX} tasks.")));
    }
    Ok(find_missing(layout, subtopologies, existing))
}

/// Compares the internal topics with those that exist.
fn find_missing(
    mut layout: Layout,
    subtopologies: &[Subtopology],
    existing: impl Fn(&StrBytes) -> Option<i32>,
) -> Layout {
    for topic in BTreeMap::from_iter(
        subtopologies.iter().flat_map(internal).map(|topic| (&topic.name, topic)),
    )
    .into_values()
    {
        match (existing(&topic.name), layout.counts[&topic.name]) {
            (None, partitions) => layout.missing.push(TopicInfo { partitions, ..topic.clone() }),
            (Some(actual), wanted) if actual != wanted => {
                let reason = format!(
                    "Existing topic {} has different number of partitions: expected {wanted}, found {actual}",
                    topic.name
                );
                return Layout { missing: Vec::new(), ..layout }
                    .failed(INCORRECTLY_PARTITIONED_TOPICS, &reason);
            }
            _ => {}
        }
    }
    let reason = format!(
        "Internal topics are missing: {}",
        first(&Vec::from_iter(layout.missing.iter().map(|topic| topic.name.as_str())))
    );
    if layout.missing.is_empty() { layout } else { layout.failed(MISSING_INTERNAL_TOPICS, &reason) }
}

/// Lists the first names.
fn first(names: &[&str]) -> String {
    let others = names
        .len()
        .checked_sub(3)
        .filter(|count| *count > 0)
        .map(|count| format!(" and {count} more"));
    names[..names.len().min(3)].join(", ") + &others.unwrap_or_default()
}

impl Layout {
    /// Returns each task, and whether it has a state.
    pub(super) fn all_tasks(&self) -> BTreeMap<super::Task, bool> {
        let subtopologies = self.tasks.iter();
        subtopologies
            .flat_map(|(id, (count, has_state))| {
                (0..*count).map(move |index| ((id.clone(), index), *has_state))
            })
            .collect()
    }

    fn failed(self, status_code: i8, reason: &str) -> Self {
        Self {
            tasks: BTreeMap::new(),
            status: Some(Status { status_code, status_detail: text(reason) }),
            ..self
        }
    }

    fn widest_source(&self, subtopology: &Subtopology) -> Option<i32> {
        sources(subtopology).filter_map(|name| self.counts.get(name)).max().copied()
    }

    /// Gives each repartition topic its own count, or else that of the widest source of a
    /// subtopology that writes to it.
    fn derive_repartitions(&mut self, subtopologies: &[Subtopology]) -> Result<(), ApiError> {
        let all =
            || subtopologies.iter().flat_map(|subtopology| &subtopology.repartition_source_topics);
        self.counts.extend(
            all()
                .filter(|topic| topic.partitions > 0)
                .map(|topic| (topic.name.clone(), topic.partitions)),
        );
        let mut readers = BTreeMap::<_, Vec<usize>>::new();
        for (at, subtopology) in subtopologies.iter().enumerate() {
            for name in sources(subtopology) {
                readers.entry(name).or_default().push(at);
            }
        }
        // Each iteration visits the subtopologies whose first source became known in the previous
        // one.
        let mut ready = BTreeSet::from_iter(
            (0..subtopologies.len()).filter(|at| self.widest_source(&subtopologies[*at]).is_some()),
        );
        let mut reached = ready.clone();
        while !ready.is_empty() {
            for subtopology in std::mem::take(&mut ready).into_iter().map(|at| &subtopologies[at]) {
                let count = self.widest_source(subtopology).unwrap_or(0);
                for name in &subtopology.repartition_sink_topics {
                    let Some(readers) = readers.remove(name) else { continue };
                    self.counts.entry(name.clone()).or_insert(count);
                    ready.extend(readers.into_iter().filter(|at| reached.insert(*at)));
                }
            }
        }
        all().find(|topic| !self.counts.contains_key(&topic.name)).map_or(Ok(()), |topic| {
            Err(invalid(format!("No source leads to the repartition topic {}.", topic.name)))
        })
    }

    /// Gives the repartition topics of each copartition group the count of its other topics.
    fn copartition(&mut self, subtopology: &Subtopology) -> Result<(), String> {
        for group in &subtopology.copartition_groups {
            let external = group
                .source_topics
                .iter()
                .filter_map(|index| subtopology.source_topics.get(usize::try_from(*index).ok()?));
            let inner = group.repartition_source_topics.iter().filter_map(|index| {
                subtopology.repartition_source_topics.get(usize::try_from(*index).ok()?)
            });
            let fixed = Vec::from_iter(external.chain(
                inner.clone().filter(|topic| topic.partitions > 0).map(|topic| &topic.name),
            ));
            if fixed.iter().any(|name| self.counts[*name] != self.counts[fixed[0]]) {
                let names = BTreeSet::from_iter(fixed).into_iter();
                let counts =
                    Vec::from_iter(names.map(|name| format!("{name}={}", self.counts[name])));
                return Err(format!(
                    "Following topics do not have the same number of partitions: [{}]",
                    counts.join(", ")
                ));
            }
            let count = fixed
                .first()
                .map(|name| self.counts[*name])
                .or_else(|| inner.clone().map(|topic| self.counts[&topic.name]).max());
            self.counts.extend(inner.filter_map(|topic| Some((topic.name.clone(), count?))));
        }
        Ok(())
    }
}
