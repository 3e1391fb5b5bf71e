//! The members of a group, their leader, and the counts that depend on them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::ids::{InstanceId, MemberId};
use super::member::Member;
use super::messages::{JoinGroup, Protocol};
use super::protocols::Support;
use crate::machine::Ticket;

/// The members of a group. Between calls:
/// - the leader is a member, and only an empty group has no leader;
/// - `by_instance` contains exactly the static members;
/// - `joining` is the number of parked joins, and `support` counts the protocols of all members.
#[derive(Clone, Debug, Default)]
pub(super) struct Members {
    members: BTreeMap<MemberId, Member>,
    by_instance: BTreeMap<InstanceId, MemberId>,
    leader: Option<MemberId>,
    support: Support,
    joining: usize,
}

impl Members {
    pub(super) fn len(&self) -> usize {
        self.members.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(super) fn get(&self, id: &MemberId) -> Option<&Member> {
        self.members.get(id)
    }

    pub(super) fn contains(&self, id: &MemberId) -> bool {
        self.members.contains_key(id)
    }

    /// Returns the members, sorted by id.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Member> {
        self.members.values()
    }

    /// Returns copies of all ids, for loops that change the members.
    pub(super) fn ids(&self) -> Vec<MemberId> {
        self.members.keys().cloned().collect()
    }

    pub(super) fn leader(&self) -> Option<&MemberId> {
        self.leader.as_ref()
    }

    pub(super) fn is_leader(&self, id: &MemberId) -> bool {
        self.leader.as_ref() == Some(id)
    }

    /// Returns the static member that has this instance id now.
    pub(super) fn by_instance(&self, instance: &InstanceId) -> Option<&MemberId> {
        self.by_instance.get(instance)
    }

    /// Returns the number of parked joins.
    pub(super) fn joining(&self) -> usize {
        self.joining
    }

    /// Returns whether every member's join is parked.
    pub(super) fn all_joined(&self) -> bool {
        self.joining == self.members.len()
    }

    /// The longest rebalance timeout of all members.
    pub(super) fn rebalance_timeout(&self) -> Duration {
        self.iter().map(|member| member.rebalance_timeout).max().unwrap_or_default()
    }

    /// Returns whether at least one of these protocols is supported by all members.
    pub(super) fn has_in_common(&self, protocols: &[Protocol]) -> bool {
        protocols.iter().any(|protocol| self.support.is_common(&protocol.name, self.len()))
    }

    /// Returns the protocol that the members would select now.
    pub(super) fn elect_protocol(&self) -> Option<Arc<str>> {
        self.support.elect(self.iter().map(|member| &member.protocols[..]), self.len())
    }

    /// Adds a member; the first one becomes the leader. If another member has the same instance id,
    /// that one is removed: this only happens with records that no valid coordinator would write.
    pub(super) fn add(&mut self, member: Member) {
        if let Some(holder) = member.instance_id.as_ref().and_then(|id| self.by_instance.get(id)) {
            self.remove(&holder.clone());
        }
        self.remove(&member.id.clone());
        if let Some(instance) = &member.instance_id {
            self.by_instance.insert(instance.clone(), member.id.clone());
        }
        self.leader.get_or_insert_with(|| member.id.clone());
        self.support.add(&member.protocols);
        self.joining += usize::from(member.join.is_some());
        self.members.insert(member.id.clone(), member);
    }

    /// Removes a member. If it was the leader, the first remaining one takes over.
    pub(super) fn remove(&mut self, id: &MemberId) -> Option<Member> {
        let member = self.members.remove(id)?;
        self.support.remove(&member.protocols);
        self.joining -= usize::from(member.join.is_some());
        if let Some(instance) = &member.instance_id {
            self.by_instance.remove(instance);
        }
        if self.is_leader(id) {
            self.leader = self.members.keys().next().cloned();
        }
        Some(member)
    }

    /// Gives a static member a new id; a leader stays the leader. Returns the join and sync that
    /// were parked under the old id.
    pub(super) fn rename(
        &mut self,
        old: &MemberId,
        new: MemberId,
    ) -> Option<(Option<Ticket>, Option<Ticket>)> {
        let led = self.is_leader(old);
        let mut member = self.remove(old)?;
        let parked = (member.join.take(), member.sync.take());
        member.id = new.clone();
        self.add(member);
        if led {
            self.leader = Some(new);
        }
        Some(parked)
    }

    /// Updates a member that rejoins.
    pub(super) fn update(&mut self, id: &MemberId, request: JoinGroup) {
        let Some(member) = self.members.get_mut(id) else { return };
        self.support.remove(&member.protocols);
        self.support.add(&request.protocols);
        member.protocols = request.protocols;
        member.client_port = Some(request.client_port);
        member.session_timeout = request.session_timeout;
        member.rebalance_timeout = request.rebalance_timeout;
    }

    /// Makes sure that the leader is a member that has joined. Returns false if there is none.
    pub(super) fn elect_leader(&mut self) -> bool {
        let joined = |member: &Member| member.join.is_some();
        if self.leader.as_ref().and_then(|leader| self.get(leader)).is_some_and(joined) {
            return true;
        }
        let Some(next) = self.iter().find(|member| joined(member)) else { return false };
        self.leader = Some(next.id.clone());
        true
    }

    /// Sets the leader from the record, unless it is not a member.
    pub(super) fn set_leader(&mut self, leader: &MemberId) {
        if self.contains(leader) {
            self.leader = Some(leader.clone());
        }
    }

    /// Parks a join, and returns the one that was parked before.
    pub(super) fn park_join(&mut self, id: &MemberId, ticket: Ticket) -> Option<Ticket> {
        let before = self.members.get_mut(id)?.join.replace(ticket);
        self.joining += usize::from(before.is_none());
        before
    }

    /// Returns the parked join, which the caller answers.
    pub(super) fn take_join(&mut self, id: &MemberId) -> Option<Ticket> {
        let ticket = self.members.get_mut(id)?.join.take()?;
        self.joining -= 1;
        Some(ticket)
    }

    /// Records that the member can send heartbeats from now on.
    pub(super) fn set_known(&mut self, id: &MemberId) {
        if let Some(member) = self.members.get_mut(id) {
            member.is_new = false;
        }
    }

    /// Parks a sync, and returns the one that was parked before.
    pub(super) fn park_sync(&mut self, id: &MemberId, ticket: Ticket) -> Option<Ticket> {
        self.members.get_mut(id)?.sync.replace(ticket)
    }

    /// Returns the parked sync, which the caller answers.
    pub(super) fn take_sync(&mut self, id: &MemberId) -> Option<Ticket> {
        self.members.get_mut(id)?.sync.take()
    }

    /// Sets the assignment of every member. A member that is missing from `assignments` gets an
    /// empty assignment.
    pub(super) fn assign(&mut self, mut assignments: BTreeMap<MemberId, bytes::Bytes>) {
        for (id, member) in &mut self.members {
            member.assignment = assignments.remove(id).unwrap_or_default();
        }
    }

    /// Checks the invariants of the type.
    pub(super) fn check(&self) -> Result<(), String> {
        let joining = self.iter().filter(|member| member.join.is_some()).count();
        let mut support = Support::default();
        for member in self.iter() {
            support.add(&member.protocols);
        }
        let leads = self.leader.as_ref().is_some_and(|leader| self.contains(leader));
        let statics: BTreeMap<_, _> = self
            .iter()
            .filter_map(|member| Some((member.instance_id.clone()?, member.id.clone())))
            .collect();
        match () {
            () if joining != self.joining => {
                Err(format!("{joining} joins are parked, not {}", self.joining))
            }
            () if support != self.support => {
                Err("the number of members per protocol is wrong".into())
            }
            () if leads == self.is_empty() => Err(format!("invalid leader {:?}", self.leader)),
            () if statics != self.by_instance => Err("the index of static members is wrong".into()),
            () => Ok(()),
        }
    }
}
