//! Reachability: the brokers that other brokers cannot connect to. Soft state, lost when the active
//! controller changes.
//!
//! A broker with a wrong advertised address still sends heartbeats, but no follower can fetch from
//! it. If a majority of the other brokers report it, it leads a partition only if no other in-sync
//! or eligible replica can.
//!
//! A broker that cannot reach most of the others is probably at fault itself, or all brokers have
//! the same problem, such as an expired certificate. Its report is ignored, because removing all
//! brokers from the ISRs would stop the writes that still succeed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use protocol::ids::NodeId;

use super::Controller;
use crate::machine::{Instant, Now};
use crate::metadata::codec::structs;

/// A report is valid for the session timeout plus this time, because the next report may be delayed
/// by probes that time out.
const GRACE: Duration = Duration::from_secs(5);

/// A broker's list of the brokers that it cannot connect to. It replaces the previous list, and
/// expires unless it is repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokersUnreachable {
    /// The broker that reports.
    pub id: NodeId,
    /// The unreachable brokers, with their broker epochs. The epoch matters because a restarted
    /// broker may have a new address.
    pub brokers: Vec<(NodeId, i64)>,
}

structs! {
    BrokersUnreachable { id, brokers }
}

/// The latest report of each registered broker, and when it expires.
pub(super) type Reports = BTreeMap<NodeId, (BrokersUnreachable, Instant)>;

impl Controller {
    /// Stores a report. It takes effect with the next heartbeat of each broker that it names.
    pub(super) fn record_unreachable(&mut self, now: Now, report: BrokersUnreachable) {
        let expiry = now.instant.after(self.options.session_timeout + GRACE);
        self.unreachable.insert(report.id, (report, expiry));
        self.unreachable.retain(|id, _| self.image.brokers().get(*id).is_some());
    }

    pub(super) fn unreachable_brokers(&self, now: Now) -> BTreeSet<NodeId> {
        let named = self.unreachable.values().flat_map(|(report, _)| &report.brokers);
        let named: BTreeSet<_> = named.copied().collect();
        let confirmed =
            named.into_iter().filter(|(id, epoch)| self.is_unreachable(now, *id, *epoch));
        confirmed.map(|(id, _)| id).collect()
    }

    /// Returns whether one broker has recently failed to connect to another.
    pub(super) fn cannot_connect(&self, now: Now, from: NodeId, to: NodeId) -> bool {
        let Some((report, expiry)) = self.unreachable.get(&from) else { return false };
        let Some(to) = self.image.brokers().get(to) else { return false };
        now.instant < *expiry && report.brokers.contains(&(to.id, to.epoch))
    }

    /// Returns whether a majority of the other active brokers cannot connect to this broker.
    pub(super) fn is_unreachable(&self, now: Now, id: NodeId, epoch: i64) -> bool {
        let others = || self.image.brokers().active().filter(|other| other.id != id);
        let half = others().count() / 2;
        // Of only two brokers, either may be at fault. But a broker that is already marked stays
        // marked. Otherwise it would accept `acks=1` records again, which the return of a third
        // broker would discard.
        let is_marked = self.image.brokers().get(id).is_some_and(|broker| broker.read_only);
        let report_len_max = if is_marked { half.max(1) } else { half };
        let reports = others().filter_map(|other| self.unreachable.get(&other.id));
        let valid = reports.filter(|(report, expiry)| {
            now.instant < *expiry && report.brokers.len() <= report_len_max
        });
        valid.filter(|(report, _)| report.brokers.contains(&(id, epoch))).count() > half
    }
}
