//! Compares the share groups and the streams groups of both clusters. A switch moves them only
//! while they have no members.

use client::Error;
use client::admin::ListedGroup;
use engine::link::{Check, FailedPrecondition};

use super::clients::AHEAD_AT_SOURCE;
use crate::link::change::context::ChangeContext;
use crate::link::change::groups::{active_groups, listed_groups};
use crate::link::queues::{Pass, starts};

impl ChangeContext {
    /// Finds the group ids that belong to a share group in only one of the
    /// clusters. Such groups cannot be compared or copied.
    pub(super) async fn compare_group_types(&self) -> Result<Option<FailedPrecondition>, Error> {
        let ours = listed_groups(&self.target, &self.source).await?;
        let theirs = listed_groups(&self.source_admin, &self.source).await?;
        let differing = ours.values().filter(|ours| {
            theirs.get(&ours.group).is_some_and(|theirs| theirs.is_share() != ours.is_share())
        });
        Ok(FailedPrecondition::of(
            Check::Groups,
            "groups are share groups in one cluster, but not in the other",
            differing.map(|group| format!("\"{}\"", group.group)),
            "Exclude them from the link, or delete one of the two.",
        ))
    }

    /// Finds the groups whose start offsets or settings this cluster rejects.
    pub(super) async fn refused_queues(&self) -> Result<Option<FailedPrecondition>, Error> {
        let refused = self.copy_queues(Pass::Check).await?;
        Ok(FailedPrecondition::of(Check::Groups, "groups cannot be transferred", refused, ""))
    }

    /// Finds the share groups and streams groups that have members here.
    pub(super) async fn running_here(&self) -> Result<Option<FailedPrecondition>, Error> {
        let is_wanted = |group: &ListedGroup| group.is_share() || group.is_streams();
        let partitions = self.partitions();
        let mut names = Vec::new();
        for group in active_groups(&self.target, &self.source, is_wanted).await? {
            // Even members that read other topics keep a share group from accepting start offsets.
            let has_starts =
                !starts(&self.source_admin, &group.group, &partitions).await?.is_empty();
            if has_starts || self.may_read_link(&group) {
                names.push(format!("{} group \"{}\"", group.protocol_type, group.group));
            }
        }
        Ok(FailedPrecondition::of(
            Check::Groups,
            "share groups and streams groups cannot move while they have members here",
            names,
            "Stop their applications, and wait until the groups are empty.",
        ))
    }

    /// Finds the start offsets that are higher at the source than here. Their groups would repeat
    /// records, or could skip their backlog if they have no start offset here.
    pub(super) async fn starts_ahead_at_source(&self) -> Result<Option<FailedPrecondition>, Error> {
        let partitions = self.partitions();
        let mut ahead = Vec::new();
        let listed = listed_groups(&self.source_admin, &self.source).await?;
        for ListedGroup { group, .. } in listed.into_values().filter(ListedGroup::is_share) {
            let ours = starts(&self.target, &group, &partitions).await?;
            let mut theirs = starts(&self.source_admin, &group, &partitions).await?;
            theirs.retain(|topic_partition, start| {
                *start > ours.get(topic_partition).copied().flatten()
            });
            ahead.extend(
                theirs.keys().map(|topic_partition| format!("\"{group}\" in {topic_partition}")),
            );
        }
        Ok(FailedPrecondition::of(
            Check::Groups,
            "share groups are ahead at the source",
            ahead,
            AHEAD_AT_SOURCE,
        ))
    }
}
