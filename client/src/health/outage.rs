//! The diagnosis of outages: brokers and controllers that are down, broken links between them, and
//! the lack of a quorum.
//!
//! `cluster health`, `doctor`, `top` and the console each collect the facts from their own position
//! in the network, and show the same sentences.

use std::collections::{BTreeMap, BTreeSet};

use protocol::extension::PeerFailure;
use protocol::ids::NodeId;

use crate::wording::{agree, counted, list};

/// The facts about the nodes of a cluster.
#[derive(Clone, Debug, Default)]
pub struct NodeFacts {
    /// The place from which they were collected, such as `this machine` or `node 1`.
    pub observer: String,
    /// The number of registered brokers, including those that are down.
    pub broker_count: usize,
    /// The brokers that are fenced or do not respond to the observer, sorted by id.
    pub unavailable: Vec<UnavailableBroker>,
    /// True if the cluster is known to have no active controller.
    pub lacks_controller: bool,
    /// The voters of the quorum, if they are known.
    pub voters: Vec<Voter>,
    /// The active controller, if it is known.
    pub controller: Option<NodeId>,
    /// The failures that each responding broker has with other nodes.
    pub peer_failures: BTreeMap<NodeId, Vec<PeerFailure>>,
}

/// A connection that fails although the nodes at both ends are running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokenLink {
    /// The node that opens the connection.
    pub from: NodeId,
    /// The broker or controller that it cannot reach.
    pub to: NodeId,
    /// Both nodes and the symptom, as a phrase: `broker 1 cannot reach broker 2 (…)`.
    pub description: String,
}

/// A broker that is fenced or does not respond.
#[derive(Clone, Debug)]
pub struct UnavailableBroker {
    /// `node.id`.
    pub id: NodeId,
    /// The address that it advertises.
    pub address: String,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// True if the active controller has fenced it. An observer within the cluster also needs a
    /// refused connection to be sure.
    pub is_fenced: bool,
    /// True if it responds to the observer, so that it is not down.
    pub responds: bool,
    /// The formatted time at which it was fenced, if that is known.
    pub fenced_since: Option<String>,
}

/// A voter of the quorum.
#[derive(Clone, Copy, Debug)]
pub struct Voter {
    /// `node.id`.
    pub id: NodeId,
    /// True if it is also a broker.
    pub is_broker: bool,
    /// True if there is an active controller, and it gets no requests from this voter.
    pub is_silent: bool,
}

/// A failure of nodes, which explains the symptoms of their partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outage {
    /// The brokers that it affects.
    pub brokers: Vec<NodeId>,
    /// The cause, as one sentence.
    pub cause: String,
    /// Sentences about the nodes and the quorum.
    pub details: Vec<String>,
    /// The next step, as sentences. Commands are in backticks.
    pub advice: String,
}

impl NodeFacts {
    /// Returns the outages, the worst first.
    pub fn outages(&self) -> Vec<Outage> {
        // Without a controller no broker is fenced, so each one that does not respond is down.
        if self.lacks_controller {
            return vec![self.no_controller()];
        }
        let (fenced, unreachable): (Vec<_>, Vec<_>) =
            self.silent().partition(|broker| broker.is_fenced);
        let mut outages = Vec::new();
        if !fenced.is_empty() {
            let advice = start_all(&fenced, "its log", "their logs");
            outages.push(self.of_brokers(&fenced, "down", advice));
        }
        // The controller has not fenced these, so they may only be unreachable for the observer.
        if !unreachable.is_empty() {
            let advice =
                start_all(&unreachable, "its advertised.listeners", "their advertised.listeners");
            let state = format!("down or unreachable from {}", self.observer);
            outages.push(self.of_brokers(&unreachable, &state, advice));
        }
        let links = self.broken_links();
        if !links.is_empty() {
            outages.push(of_links(&links));
        }
        for broker in self.unavailable.iter().filter(|broker| broker.responds) {
            outages.push(Outage {
                brokers: vec![broker.id],
                cause: broker.describe_fenced(),
                details: Vec::new(),
                advice: "Check its log, and its connection to the controllers.".to_owned(),
            });
        }
        for voter in &self.voters {
            // A voter that is a broker has been reported as one.
            if voter.is_silent && !voter.is_broker {
                outages.push(self.silent_controller(voter.id));
            }
        }
        outages
    }

    /// Returns the failures between nodes that are running. A node that is down explains the
    /// others.
    pub fn broken_links(&self) -> Vec<BrokenLink> {
        let controller =
            self.controller.filter(|_| !no_broker_reaches_controller(&self.peer_failures));
        let mut links = Vec::new();
        for (from, failures) in &self.peer_failures {
            for failure in failures {
                let (to, role) = match (failure.broker, controller) {
                    (Some(broker), _) => (NodeId(broker), "broker"),
                    (None, Some(controller)) => (controller, "the active controller, node"),
                    (None, None) => continue,
                };
                if to != *from && self.silent().all(|broker| broker.id != to) {
                    let reason = &failure.reason;
                    if failure.is_inbound {
                        let description =
                            format!("node {to} cannot reach broker {from} ({reason})");
                        links.push(BrokenLink { from: to, to: *from, description });
                    } else {
                        let description =
                            format!("broker {from} cannot reach {role} {to} ({reason})");
                        links.push(BrokenLink { from: *from, to, description });
                    }
                }
            }
        }
        links
    }

    /// Returns the brokers that do not respond to the observer.
    fn silent(&self) -> impl Iterator<Item = &UnavailableBroker> {
        self.unavailable.iter().filter(|broker| !broker.responds)
    }

    fn no_controller(&self) -> Outage {
        let brokers = Vec::from_iter(self.silent().map(|broker| broker.id));
        let cause = if brokers.is_empty() {
            "There is no active controller.".to_owned()
        } else {
            format!(
                "{} down and there is no active controller.",
                self.subject_phrase(brokers.len())
            )
        };
        let mut details =
            vec!["No leader can be elected, and topics and settings cannot be changed.".to_owned()];
        details.extend(self.silent().map(|broker| broker.describe("down")));
        details.extend(self.broken_links().iter().map(BrokenLink::sentence));
        let voters = Vec::from_iter(self.voters.iter().map(|voter| voter.id));
        let advice = quorum_advice("broker", &voters, &brokers);
        Outage { brokers, cause, details, advice }
    }

    fn of_brokers(&self, affected: &[&UnavailableBroker], state: &str, advice: String) -> Outage {
        let mut details = Vec::from_iter(affected.iter().map(|broker| broker.describe(state)));
        let cause = match affected.len() {
            1 => details.remove(0),
            count => format!("{} {state}.", self.subject_phrase(count)),
        };
        let brokers = affected.iter().map(|broker| broker.id).collect();
        Outage { brokers, cause, details, advice }
    }

    fn silent_controller(&self, id: NodeId) -> Outage {
        let all = self.voters.len();
        let needed = majority(all);
        let heard = self.voters.iter().filter(|voter| !voter.is_silent).count();
        Outage {
            brokers: Vec::new(),
            cause: format!("Controller {id} does not respond to the active controller."),
            details: vec![format!(
                "The cluster needs {needed} of its {all} controllers, and has {heard}."
            )],
            advice: format!("Start node {id}. If it is running, check its log and the network."),
        }
    }

    /// Returns `2 of 3 brokers are`.
    fn subject_phrase(&self, count: usize) -> String {
        let all = counted(self.broker_count, "broker");
        format!("{count} of {all} {}", agree(count, "is", "are"))
    }
}

/// Returns whether all responding brokers lack a controller. The one that they still name is
/// probably down.
pub fn no_broker_reaches_controller(peer_failures: &BTreeMap<NodeId, Vec<PeerFailure>>) -> bool {
    let lacks_controller =
        |failures: &Vec<PeerFailure>| failures.iter().any(|failure| failure.broker.is_none());
    !peer_failures.is_empty() && peer_failures.values().all(lacks_controller)
}

/// The maximum number of broken links whose symptoms an outage lists.
const LINKS_LISTED_MAX: usize = 6;

fn of_links(links: &[BrokenLink]) -> Outage {
    let mut targets: BTreeMap<NodeId, BTreeSet<NodeId>> = BTreeMap::new();
    let mut brokers = BTreeSet::new();
    for link in links {
        targets.entry(link.from).or_default().insert(link.to);
        brokers.extend([link.from, link.to]);
    }
    let mut directions = Vec::new();
    for (from, to) in &targets {
        directions.push(format!("from node {from} to {}", list(to, "and")));
    }
    Outage {
        brokers: brokers.into_iter().collect(),
        cause: format!("Connections between running nodes fail: {}.", directions.join("; ")),
        details: links.iter().take(LINKS_LISTED_MAX).map(BrokenLink::sentence).collect(),
        advice: "Check the firewalls, the routes and the MTU between these nodes, and their \
                 advertised.listeners."
            .to_owned(),
    }
}

impl BrokenLink {
    /// Returns the description as a sentence.
    pub fn sentence(&self) -> String {
        let (first, rest) = self.description.split_at(1);
        format!("{}{rest}.", first.to_uppercase())
    }
}

impl UnavailableBroker {
    fn describe_fenced(&self) -> String {
        let name = broker_name(self.id, &self.address, self.rack.as_deref());
        format!("{name} is running, but the controller has fenced it.")
    }

    fn describe(&self, state: &str) -> String {
        let name = broker_name(self.id, &self.address, self.rack.as_deref());
        match &self.fenced_since {
            Some(time) => format!("{name} has been {state} since {time}."),
            None => format!("{name} is {state}."),
        }
    }
}

/// Returns `Broker 3 (three:9093, rack c)`.
pub fn broker_name(id: NodeId, address: &str, rack: Option<&str>) -> String {
    match rack {
        Some(rack) => format!("Broker {id} ({address}, rack {rack})"),
        None => format!("Broker {id} ({address})"),
    }
}

/// Says how to get a majority of the voters back. `noun` is the word for the nodes that are down.
pub fn quorum_advice(noun: &str, voters: &[NodeId], down: &[NodeId]) -> String {
    const IF_LOST: &str =
        "If the disks are lost permanently, see `sapwood server recover-quorum --help`.";
    if voters.is_empty() {
        return "Check that a majority of the controllers run and reach each other.".to_owned();
    }
    let majority = majority(voters.len());
    let missing = Vec::from_iter(down.iter().filter(|id| voters.contains(id)));
    match majority.saturating_sub(voters.len() - missing.len()) {
        // Enough voters may be running. The state of those that are not brokers is unknown.
        0 => {
            let check = format!(
                "An election takes a few seconds. If this lasts, check that at least {majority} \
                 of the controllers ({}) run and reach each other.",
                list(voters, "and")
            );
            if missing.is_empty() {
                return check;
            }
            format!("Start {noun} {}. {check}", list(&missing, "or"))
        }
        1 => format!(
            "Start {noun} {}. If it is running, check its log and the network. {IF_LOST}",
            list(&missing, "or")
        ),
        needed => format!(
            "Start at least {needed} of the {noun}s {}. If they are running, check their logs \
             and the network. {IF_LOST}",
            list(&missing, "and")
        ),
    }
}

/// Says to start these brokers, and what to check if one of them or several are running.
fn start_all(brokers: &[&UnavailableBroker], of_one: &str, of_several: &str) -> String {
    let ids = list(brokers.iter().map(|broker| broker.id), "and");
    if brokers.len() == 1 {
        format!("Start broker {ids}. If it is running, check {of_one} and the network.")
    } else {
        format!("Start brokers {ids}. If they are running, check {of_several} and the network.")
    }
}

const fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns five brokers that vote. Each unavailable one comes with `true` if it is fenced.
    fn facts(unavailable: &[(i32, bool)], lacks_controller: bool) -> NodeFacts {
        let broker = |&(id, is_fenced): &(i32, bool)| UnavailableBroker {
            id: NodeId(id),
            address: format!("host{id}:9092"),
            rack: None,
            is_fenced,
            responds: false,
            fenced_since: None,
        };
        let voter = |id| Voter { id: NodeId(id), is_broker: true, is_silent: false };
        NodeFacts {
            observer: "this machine".into(),
            broker_count: 5,
            unavailable: unavailable.iter().map(broker).collect(),
            lacks_controller,
            voters: (1..=5).map(voter).collect(),
            ..NodeFacts::default()
        }
    }

    fn read(facts: &NodeFacts) -> Vec<String> {
        let text = |outage: Outage| [vec![outage.cause], outage.details, vec![outage.advice]];
        facts.outages().into_iter().map(|outage| text(outage).concat().join(" ")).collect()
    }

    #[test]
    fn only_a_fenced_broker_is_called_down_while_a_controller_is_active() {
        assert_eq!(read(&facts(&[], false)), [""; 0]);
        let down = "2 of 5 brokers are down. Broker 2 (host2:9092) is down. \
            Broker 3 (host3:9092) is down. \
            Start brokers 2 and 3. If they are running, check their logs and the network.";
        let unreachable = "Broker 1 (host1:9092) is down or unreachable from this machine. \
            Start broker 1. If it is running, check its advertised.listeners and the network.";
        assert_eq!(read(&facts(&[(1, false), (2, true), (3, true)], false)), [down, unreachable]);
    }

    #[test]
    fn a_broken_link_is_named_with_its_direction_unless_its_target_is_down() {
        let failure =
            |broker| PeerFailure { broker, reason: "why".into(), ..PeerFailure::default() };
        let mut facts = facts(&[(2, true), (5, true)], false);
        facts.unavailable[0].responds = true;
        facts.controller = Some(NodeId(1));
        facts.peer_failures.insert(NodeId(2), vec![failure(Some(3)), failure(None)]);
        facts.peer_failures.insert(NodeId(4), vec![failure(Some(5))]);
        let found = read(&facts);
        assert!(found[0].starts_with("Broker 5 (host5:9092) is down."), "{found:?}");
        let links = "Connections between running nodes fail: from node 2 to 1 and 3. \
            Broker 2 cannot reach broker 3 (why). \
            Broker 2 cannot reach the active controller, node 1 (why). Check";
        assert!(found[1].starts_with(links), "{found:?}");
        assert!(found[2].starts_with("Broker 2 (host2:9092) is running, but"), "{found:?}");

        facts
            .peer_failures
            .insert(NodeId(2), vec![PeerFailure { is_inbound: true, ..failure(None) }]);
        let found = read(&facts);
        assert!(
            found[1].contains("from node 1 to 2. Node 1 cannot reach broker 2 (why)."),
            "{found:?}"
        );
    }

    #[test]
    fn the_advice_for_a_lost_quorum_names_as_many_voters_as_are_needed() {
        for (down, beginning, is_lost) in [
            (0, "An election takes a few seconds. If this lasts, check that at least 3 of", false),
            (2, "Start broker 1 or 2. An election takes a few seconds.", false),
            (3, "Start broker 1, 2 or 3. If it is running,", true),
            (4, "Start at least 2 of the brokers 1, 2, 3 and 4. If they are running,", true),
        ] {
            let unavailable = Vec::from_iter((1..=down).map(|id| (id, false)));
            let outages = facts(&unavailable, true).outages();
            let [Outage { advice, .. }] = &outages[..] else { panic!("{outages:?}") };
            assert!(advice.starts_with(beginning), "{advice}");
            assert_eq!(advice.contains("recover-quorum"), is_lost, "{advice}");
        }
    }
}
