//! Compares the share groups and the streams groups of both clusters. A switch moves them only while they have no members.

use client::Error;
use client::admin::{Admin, GroupDescription, GroupType, ListedGroup};
use engine::link::{Check, Obstacle};
use engine::switch::Direction;
use protocol::link::LinkAction;

use crate::link::change::groups::{described_groups, listed_groups};
use crate::link::change::observe::is_relayed;
use crate::link::change::scope::Scope;
use crate::link::queues::{Pass, starts};

impl Scope {
    /// Returns the obstacle that the ids are which only one cluster uses for a share group. Such groups cannot be compared or copied.
    pub(super) async fn of_group_types(&self) -> Result<Option<Obstacle>, Error> {
        let ours = listed_groups(&self.here, &self.source).await?;
        let theirs = listed_groups(&self.there, &self.source).await?;
        let differing = ours.values().filter(|ours| {
            theirs.get(&ours.group).is_some_and(|theirs| theirs.is_share() != ours.is_share())
        });
        Ok(Obstacle::of(
            Check::Groups,
            "groups are share groups in one cluster, but not in the other",
            differing.map(|it| format!("\"{}\"", it.group)),
            "Exclude them from the link, or delete one of the two. While the link is joined, a deletion goes to the source.",
        ))
    }

    /// Returns the ways in which the command would split such a group, or make it lose its progress.
    pub(super) async fn of_queues(&self) -> Result<Vec<Option<Obstacle>>, Error> {
        let direction = match self.change.action {
            LinkAction::Switch => Direction::Forward,
            LinkAction::SwitchBack => Direction::Back,
            LinkAction::Finish => {
                return Ok(vec![self.running(false).await?, self.only_at_source().await?]);
            }
            LinkAction::Join | LinkAction::Leave => return Ok(Vec::new()),
        };
        let refused = Box::pin(self.copy_queues(direction, Pass::Check)).await?;
        let refused = Obstacle::of(Check::Groups, "groups cannot be handed over", refused, "");
        Ok(vec![self.running(false).await?, self.running(true).await?, refused])
    }

    /// Returns the obstacle that the share groups and streams groups with members are, here or at the source.
    async fn running(&self, is_here: bool) -> Result<Option<Obstacle>, Error> {
        let (admin, place): (&Admin, _) =
            if is_here { (&self.here, "here") } else { (&self.there, "at the source") };
        let is_wanted = |it: &ListedGroup| it.is_share() || it.is_streams();
        let mut groups = described_groups(admin, &self.source, is_wanted).await?;
        groups.retain(|group| self.would_be_split(group, is_here));
        let names = groups.iter().map(|it| format!("{} group \"{}\"", it.protocol_type, it.group));
        Ok(Obstacle::of(
            Check::Groups,
            &format!("share groups and streams groups cannot move while they have members {place}"),
            names,
            "Stop their applications, and wait until the groups are empty. Start them again afterwards, with the address of the cluster \
             that has taken over.",
        ))
    }

    fn would_be_split(&self, group: &GroupDescription, is_here: bool) -> bool {
        let mut assigned = group.members.iter().flat_map(|it| &it.assignment).peekable();
        let uses_this_cluster = is_here || group.members.iter().any(is_relayed);
        let is_streams = matches!(group.group_type, GroupType::Streams(_));
        // A group without partitions may be about to get some of the link's.
        assigned.peek().is_none()
            || assigned.any(|of| self.has_topic(&of.topic))
            || (is_streams && uses_this_cluster && self.transition.moves_coordinators())
    }

    /// Returns the obstacle that the start offsets are which only the source has. Their groups could skip their backlog here.
    async fn only_at_source(&self) -> Result<Option<Obstacle>, Error> {
        let (partitions, mut missing) = (self.partitions(), Vec::new());
        let listed = listed_groups(&self.there, &self.source).await?;
        for ListedGroup { group, .. } in listed.into_values().filter(ListedGroup::is_share) {
            let ours = starts(&self.here, &group, &partitions).await?;
            let mut theirs = starts(&self.there, &group, &partitions).await?;
            theirs.retain(|of, start| start.is_some() && ours.get(of).is_none_or(Option::is_none));
            missing.extend(theirs.keys().map(|of| format!("\"{group}\" in {of}")));
        }
        Ok(Obstacle::of(
            Check::Groups,
            "share groups have start offsets only at the source",
            missing,
            "Set them here, or delete them there, with kafka-share-groups.sh.",
        ))
    }
}
