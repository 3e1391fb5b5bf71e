//! The responses to link requests.

use super::{LinkAction, LinkSpec, LinkState};
use crate::extension::messages;

messages! {
    /// The result of a check before a change.
    #[derive(Debug, Default)]
    LinkCheck {
        /// The condition, such as "no producer writes to the source".
        check: String,
        /// True if the condition holds, or if `--force` overrides it.
        passed: bool,
        /// True if `--force` overrides it. The text then lists what is lost, and may continue in
        /// the next checks.
        is_forced: bool,
        /// The findings, and what to do about them. May be empty.
        text: String,
    }

    /// A link and its topics.
    #[derive(Debug, Default)]
    LinkDescription {
        /// The definition, without secrets.
        spec: LinkSpec,
        /// The cluster id of the source.
        source_cluster_id: String,
        /// The state.
        state: LinkState,
        /// The actions that are possible in this state.
        actions: Vec<LinkAction>,
        /// The linked topics, sorted by name.
        topics: Vec<LinkedTopicDescription>,
        /// The current problems, such as an unreachable source or a setting that cannot be copied.
        problems: Vec<String>,
        /// The most recent events that an operator should know about, such as a truncation or a
        /// manual change that was reverted.
        events: Vec<String>,
    }

    /// A linked topic.
    #[derive(Debug, Default)]
    LinkedTopicDescription {
        /// The name, which is the same in both clusters.
        name: String,
        /// The state.
        state: LinkState,
        /// The time at which its copy began, or that of the switch, in milliseconds since 1970.
        since_ms: i64,
        /// The reason why copying has stopped, if it has.
        stopped: Option<String>,
        /// The number of partitions here.
        partition_count: i32,
        /// The partitions whose leaders have responded, sorted by index.
        partitions: Vec<LinkedPartitionDescription>,
    }

    /// A partition of a linked topic, as its leader sees it.
    #[derive(Debug, Default)]
    LinkedPartitionDescription {
        /// The index.
        index: i32,
        /// The high watermark here.
        high_watermark: i64,
        /// The high watermark of the source in its latest fetch response, if there has been one.
        /// After the switch, it is the offset at which the switch happened.
        source_high_watermark: Option<i64>,
        /// The reason why the partition is not being copied at the moment.
        problem: Option<String>,
    }
}

impl LinkedPartitionDescription {
    /// Returns the number of offsets by which the copy is behind the source, if that is known.
    pub fn lag(&self) -> Option<i64> {
        self.source_high_watermark.map(|source| source.saturating_sub(self.high_watermark).max(0))
    }
}
