//! The diagnosis: turns a snapshot of the cluster into findings, each with a cause, its effects and
//! a remedy.
//!
//! Causes are checked from the most general to the most specific. Each one claims the unhealthy
//! partitions that it explains, so that a dead broker is one finding instead of one for each
//! symptom. Partitions that no cause claims get findings of their own.

mod effects;
#[cfg(test)]
mod tests;

use client::health::{Condition, NodeFacts, Outage, UnavailableBroker, Voter, broker_name};
use protocol::ids::{PartitionIndex, TopicName, TopicPartition};

use self::effects::Effects;
use super::times;
use super::words::{agree, count};
use crate::condition::UnhealthyPartition;
use crate::report::LogDir;
use crate::snapshot::{ClusterSnapshot, Member, Status};

/// A problem of the cluster.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Finding {
    pub(super) severity: Severity,
    /// The cause, in one sentence.
    pub(super) cause: String,
    /// Sentences about its effects, the worst first.
    pub(super) effects: Vec<String>,
    pub(super) advice: String,
    /// The path of the page with the details.
    pub(super) details: String,
    /// The problems behind it that an operator can dismiss, each as its id and its subject.
    pub(super) dismissible: Vec<(String, String)>,
}

/// The severity of a finding, from the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    /// Clients are affected.
    Critical,
    /// Clients are served, but the cluster tolerates fewer failures.
    Degraded,
    /// Planned work is in progress.
    Notice,
}

/// Returns the findings, the worst first. They name only the topics for which `may_name` is true.
pub(super) fn diagnose(
    snapshot: &ClusterSnapshot,
    may_name: &dyn Fn(&str) -> bool,
) -> Vec<Finding> {
    let unexplained = snapshot.unhealthy.iter().collect();
    let mut diagnosis = Diagnosis { snapshot, may_name, unexplained, findings: Vec::new() };
    if let Some(finding) = isolation_finding(snapshot) {
        return vec![finding];
    }
    for outage in node_facts(snapshot).outages() {
        diagnosis.outage(outage);
    }
    for member in &snapshot.members {
        let dirs = member.report.iter().flat_map(|report| &report.log_dirs);
        let explained = dirs.filter_map(|dir| diagnosis.log_dir(member, dir)).count();
        if explained == 0 || member.status != Status::ReadOnly {
            diagnosis.status(member);
        }
    }
    diagnosis.hanging_transactions();
    diagnosis.remaining_partitions();
    diagnosis.findings.sort_by_key(|finding| finding.severity);
    diagnosis.findings
}

/// Returns the only finding of a node that a network partition has isolated, because its view of
/// the other nodes is out of date.
fn isolation_finding(snapshot: &ClusterSnapshot) -> Option<Finding> {
    if snapshot.controller.is_some() {
        return None;
    }
    let here = snapshot.here;
    let mut is_alone = true;
    let mut controller = None;
    let mut facts = node_facts(snapshot);
    for member in snapshot.members.iter().filter(|member| member.id != here) {
        let Some(report) = &member.report else { continue };
        is_alone = false;
        let lacks_controller =
            report.peer_failures.iter().any(|failure| failure.0.broker.is_none());
        if report.is_active_controller {
            facts.controller = Some(member.id);
            controller = Some(format!("the active controller, node {}", member.id));
        } else if snapshot.is_isolated && !lacks_controller && controller.is_none() {
            controller = Some(format!("the active controller, which broker {} reaches", member.id));
        }
    }
    let (cause, effect, advice) = match controller {
        Some(controller) => (
            format!("This node ({here}) is cut off from {controller}."),
            "Its view of the cluster is out of date. The other nodes may still serve clients.",
            "Open the console of another broker, and check the network between the nodes.",
        ),
        // A powered-off machine cannot be told from one behind a network partition.
        None if snapshot.is_isolated && is_alone => (
            format!("No other node responds to this node ({here})."),
            "Either their machines are down, or this node is cut off from them and its view of the cluster is out of date.",
            "Open the console of another broker. If it loads, check the network between the nodes. Otherwise, start the other nodes.",
        ),
        None => return None,
    };
    let mut effects = vec![effect.to_owned()];
    if !is_alone {
        for link in facts.broken_links() {
            if link.from == here || link.to == here {
                effects.push(link.sentence());
            }
        }
    }
    Some(Finding {
        severity: Severity::Critical,
        cause,
        effects,
        advice: advice.into(),
        details: "/brokers".into(),
        dismissible: Vec::new(),
    })
}

struct Diagnosis<'a> {
    snapshot: &'a ClusterSnapshot,
    may_name: &'a dyn Fn(&str) -> bool,
    unexplained: Vec<&'a UnhealthyPartition>,
    findings: Vec<Finding>,
}

impl<'a> Diagnosis<'a> {
    /// Reports an outage, with its effects on partitions.
    fn outage(&mut self, outage: Outage) {
        let snapshot = self.snapshot;
        let effects =
            self.claim(|unhealthy| unhealthy.blamed.iter().any(|id| outage.brokers.contains(id)));
        let mut severity = effects.severity();
        let mut sentences = effects.sentences();
        let mut page = match outage.brokers[..] {
            [only] => format!("/brokers/{only}"),
            _ => "/brokers".to_owned(),
        };
        if snapshot.controller.is_none() {
            severity = Severity::Critical;
            page = "/brokers".to_owned();
            let rejecting =
                snapshot.unhealthy.iter().filter(|one| one.condition.rejects_writes()).count();
            if rejecting == snapshot.partitions && rejecting > 0 {
                sentences.insert(0, "No write can be acknowledged.".into());
            }
        }
        sentences.extend(outage.details);
        self.add(severity, outage.cause, sentences, &outage.advice, &page);
    }

    /// Reports a log dir; returns `None` if it works.
    fn log_dir(&mut self, member: &Member, dir: &LogDir) -> Option<()> {
        let (problem, advice) = match dir {
            LogDir { failure: Some(error), .. } => (
                format!("has failed: {error}"),
                "Repair or replace the disk, then restart the broker.",
            ),
            LogDir { is_hung: true, .. } => ("does not respond".to_owned(), "Check its disk."),
            LogDir { is_full: true, .. } => (
                "is full".to_owned(),
                "Free some space, shorten the retention or move partitions. It accepts records again \
                 when more than storage.min.free.bytes is free, and it has inodes left (df -i).",
            ),
            _ => return None,
        };
        let cause = format!("The log dir {} of broker {} {problem}.", dir.path, member.id);
        self.blame(member, Severity::Degraded, cause, advice);
        Some(())
    }

    fn status(&mut self, member: &Member) {
        let (severity, problem, advice) = match member.status {
            Status::Up | Status::Down | Status::Unresponsive | Status::Fenced => return,
            Status::Stopping => (
                Severity::Notice,
                "is stopping",
                "Wait until it is back and in sync before you stop another broker.",
            ),
            Status::ReadOnly => (
                Severity::Degraded,
                "cannot write, or other brokers cannot reach it",
                "Check its disks, its advertised.listeners and the network.",
            ),
        };
        let name = broker_name(member.id, &member.address, member.rack.as_deref());
        self.blame(member, severity, format!("{name} {problem}."), advice);
    }

    fn hanging_transactions(&mut self) {
        let usages = self.snapshot.reports().filter_map(|report| report.usage.as_ref());
        let hanging = usages.flat_map(|usage| &usage.hanging).filter_map(|(topic, index)| {
            Some(TopicPartition {
                topic: TopicName::new(topic).ok()?,
                partition: PartitionIndex(*index),
            })
        });
        let mut hanging: Vec<_> = hanging.collect();
        if hanging.is_empty() {
            return;
        }
        hanging.sort_by_key(|id| (id.topic.is_internal(), id.clone()));
        let subject = agree(hanging.len(), "A transaction is", "Transactions are");
        let statement = format!("{subject} hanging in {}", count(hanging.len(), "partition"));
        let cause = effects::naming(&statement, &hanging.iter().collect::<Vec<_>>(), self.may_name);
        let effect = "Consumers with read_committed cannot read past a hanging transaction.".into();
        let advice = "Run `sapwood txn find-hanging`, then `sapwood txn abort`.";
        self.add(Severity::Critical, cause, vec![effect], advice, "/transactions");
    }

    fn remaining_partitions(&mut self) {
        let mut offline =
            self.claim(|unhealthy| unhealthy.condition == Condition::Offline).sentences();
        if !offline.is_empty() {
            let advice = "Check the logs of the brokers that have these partitions. If the last complete replica was on a disk that \
                          is permanently lost, accept the loss with `sapwood topic elect --unclean TOPIC`.";
            self.add(Severity::Critical, offline.remove(0), offline, advice, "/brokers");
        }
        let effects = self.claim(|_| true);
        let mut sentences = effects.sentences();
        if !sentences.is_empty() {
            let advice = "Replicas catch up by themselves after a restart. If this lasts, check the logs \
                          and the load of the brokers that have these partitions.";
            self.add(effects.severity(), sentences.remove(0), sentences, advice, "/brokers");
        }
        let moving: Vec<_> = self.unexplained.iter().map(|unhealthy| &unhealthy.id).collect();
        if !moving.is_empty() {
            let statement =
                format!("A reassignment is moving {}", count(moving.len(), "partition"));
            let cause = effects::naming(&statement, &moving, self.may_name);
            let advice = "No action is needed. The old replicas stay in sync until the new ones have caught up.";
            self.add(Severity::Notice, cause, Vec::new(), advice, "/brokers");
        }
    }

    /// Adds a finding about a broker, with the partitions that it affects.
    fn blame(&mut self, member: &Member, least: Severity, cause: String, advice: &str) {
        let effects = self.claim(|unhealthy| unhealthy.blamed.contains(&member.id));
        let severity =
            if effects.severity() == Severity::Critical { Severity::Critical } else { least };
        self.add(severity, cause, effects.sentences(), advice, &format!("/brokers/{}", member.id));
    }

    /// Takes the unexplained partitions that a cause explains. No failure explains a reassignment.
    fn claim(&mut self, is_explained: impl Fn(&UnhealthyPartition) -> bool) -> Effects<'a> {
        let is_claimed =
            |one: &mut &UnhealthyPartition| one.condition != Condition::Moving && is_explained(one);
        Effects {
            partitions: self.unexplained.extract_if(.., is_claimed).collect(),
            may_name: self.may_name,
        }
    }

    fn add(
        &mut self,
        severity: Severity,
        cause: String,
        effects: Vec<String>,
        advice: &str,
        details: &str,
    ) {
        let advice = advice.to_owned();
        let details = details.to_owned();
        self.findings.push(Finding {
            severity,
            cause,
            effects,
            advice,
            details,
            dismissible: Vec::new(),
        });
    }
}

/// Returns the facts for the diagnosis of outages, which the console shares with the commands.
fn node_facts(snapshot: &ClusterSnapshot) -> NodeFacts {
    let mut facts = NodeFacts {
        observer: format!("node {}", snapshot.here),
        broker_count: snapshot.members.len(),
        lacks_controller: snapshot.controller.is_none(),
        controller: snapshot.controller,
        ..NodeFacts::default()
    };
    for member in &snapshot.members {
        if let Some(report) = &member.report {
            // A node without failures counts too: it shows that the controller can be reached.
            let failures = report.peer_failures.iter().map(|failure| failure.0.clone());
            facts.peer_failures.insert(member.id, failures.collect());
        }
        if matches!(member.status, Status::Down | Status::Unresponsive | Status::Fenced) {
            let since = member.fenced_since.filter(|_| member.status == Status::Down);
            facts.unavailable.push(UnavailableBroker {
                id: member.id,
                address: member.address.clone(),
                rack: member.rack.as_deref().map(str::to_owned),
                is_fenced: snapshot.controller.is_some()
                    && member.status != Status::Unresponsive
                    && !member.has_timed_out,
                responds: member.status == Status::Fenced,
                fenced_since: since.map(times::in_words),
            });
        }
    }
    for &(id, is_silent) in &snapshot.voters {
        facts.voters.push(Voter { id, is_broker: snapshot.member(id).is_some(), is_silent });
    }
    facts
}
