//! Lists and describes groups, for administrators and their tools.

use std::sync::Arc;

use protocol::ErrorCode;

use super::ids::GroupId;
use super::machine::Coordinator;
use super::messages::{
    DescribedGroup, DescribedRoster, ListGroups, ListGroupsReply, ListedGroup, SampledGroup,
};
use super::offsets::all_offsets;
use super::state::GroupState;
use super::subscription;

impl Coordinator {
    /// Describes a classic group. An unknown group is Dead.
    pub(super) fn describe(&self, group: GroupId) -> DescribedGroup {
        let Some((protocol_type, state)) = self.classic(&group) else {
            return DescribedGroup::dead(ErrorCode::GroupIdNotFound, group);
        };
        let live = self.live.get(&group);
        let protocol =
            live.filter(|_| state == GroupState::Stable).and_then(|live| live.protocol.clone());
        let members = live.into_iter().flat_map(|live| live.members.iter());
        let members = members.map(|member| member.as_described(protocol.as_deref())).collect();
        let protocol = protocol.unwrap_or_default();
        DescribedGroup { error: ErrorCode::None, group, state, protocol_type, protocol, members }
    }

    /// Returns the groups that pass the filters, sorted by name.
    pub(super) fn list(&self, filter: &ListGroups) -> ListGroupsReply {
        let is_among = |wanted: &[String], name: &str| {
            wanted.is_empty()
                || wanted.iter().any(|wanted| wanted.trim().eq_ignore_ascii_case(name))
        };
        let stored = self.stored.groups().map(|(id, _)| id);
        // A pending member id does not create a group: any client can request one.
        let joined = self.live.iter().filter(|(_, group)| !group.members.is_empty());
        let new = joined.map(|(id, _)| id).filter(|id| self.stored.group(id).is_none());
        let mut ids: Vec<_> = stored.chain(new).collect();
        ids.sort();
        let groups = ids.into_iter().filter_map(|id| self.summary(id));
        let groups = groups.filter(|group| is_among(&filter.types, group.kind));
        let groups = groups.filter(|group| is_among(&filter.states, group.state));
        ListGroupsReply { error: ErrorCode::None, groups: groups.collect() }
    }

    pub(super) fn describe_roster(&self, id: &GroupId) -> DescribedRoster {
        match self.stored.group(id).map(|group| (group.share(), group.streams())) {
            Some((Some(share), _)) => DescribedRoster::Share(share.clone().into()),
            Some((_, Some(streams))) => DescribedRoster::Streams(
                streams.clone().into(),
                self.streams.get(id).cloned().unwrap_or_default(),
            ),
            _ => DescribedRoster::Other,
        }
    }

    /// Describes those of these groups that exist.
    pub(super) fn sample(&self, ids: &[GroupId]) -> Vec<SampledGroup> {
        let mut groups = Vec::with_capacity(ids.len());
        for id in ids {
            let Some(listed) = self.summary(id) else { continue };
            groups.push(SampledGroup {
                listed,
                classic: self.describe(id.clone()),
                consumers: self.describe_consumers(id.clone()),
                roster: self.describe_roster(id),
                offsets: self.stored.group(id).map(all_offsets).unwrap_or_default(),
            });
        }
        groups
    }

    fn summary(&self, id: &GroupId) -> Option<ListedGroup> {
        let (protocol_type, state, kind) = match self
            .stored
            .group(id)
            .map(|group| (&group.consumer, group.share(), group.streams()))
        {
            Some((Some(group), ..)) => {
                (subscription::CONSUMER.into(), group.state().name(), "consumer")
            }
            Some((_, Some(group), _)) => ("share".into(), group.state(), "share"),
            Some((.., Some(group))) => ("streams".into(), group.state(), "streams"),
            _ => {
                let (protocol_type, state) = self.classic(id)?;
                (protocol_type, state.name(), "classic")
            }
        };
        Some(ListedGroup { group: id.clone(), protocol_type, state, kind })
    }

    /// Returns the protocol type and the state of a classic group.
    fn classic(&self, id: &GroupId) -> Option<(Arc<str>, GroupState)> {
        let (protocol_type, state) = match (self.live.get(id), self.stored.group(id)) {
            (Some(live), _) => (live.protocol_type.clone(), live.state),
            (None, Some(stored))
                if stored.consumer.is_none()
                    && stored.share().is_none()
                    && stored.streams().is_none() =>
            {
                let metadata = stored.metadata.as_ref();
                (metadata.and_then(|metadata| metadata.protocol_type.clone()), GroupState::Empty)
            }
            (None, _) => return None,
        };
        Some((protocol_type.unwrap_or_else(|| Arc::from("")), state))
    }
}
