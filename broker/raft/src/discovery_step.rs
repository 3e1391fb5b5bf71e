//! The result of [discovery](super::discovery): the next step of a node that is not a member yet,
//! given the node infos of the others.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use engine::metadata::Endpoint;
use protocol::ids::NodeId;
use storage::dir::DirectoryId;

use super::adopted::Adopted;
use super::cluster_check::belongs_elsewhere;
use super::configured::{ConfiguredController, JoinOptions, address};
use super::message::NodeInfo;
use super::types::Member;

/// The next step after the controllers were asked for their node infos.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DiscoveryStep {
    /// All have answered, and none has a log: this node creates the cluster, with these voters.
    Create(BTreeMap<DirectoryId, Member>),
    /// The cluster exists, and these controllers have its log.
    Join(Vec<Arc<[Endpoint]>>),
    /// Another node has to act first.
    Wait(String),
    /// The configuration contradicts the answers.
    Refuse(String),
    /// The configuration contains a controller of another cluster.
    OtherCluster(String),
}

/// Decides the next step. `adopted` is the metadata that this node has adopted.
pub(crate) fn next_step(
    me: &NodeInfo,
    adopted: Option<&Adopted>,
    options: &JoinOptions,
    answers: &[(&ConfiguredController, Result<NodeInfo, String>)],
) -> DiscoveryStep {
    let mut missing = Vec::new();
    let mut members = Vec::new();
    let mut initial_voters = BTreeMap::new();
    if let Some(named) = options.controllers.iter().find(|named| named.id == Some(me.node_id)) {
        initial_voters.insert(me.directory_id, initial_voter(me, named));
    }
    for (named, answer) in answers {
        let at = address(&named.endpoints);
        let other = match answer {
            Ok(other) => other,
            Err(reason) => {
                missing.push(match named.id {
                    Some(id) => format!("{id} ({at}: {reason})"),
                    None => format!("{at} ({reason})"),
                });
                continue;
            }
        };
        if let Some(discovery_step) = contradiction(me, named, other) {
            return discovery_step;
        }
        if other.has_log && other.directory_id != me.directory_id {
            members.push(Arc::clone(&named.endpoints));
        }
        initial_voters.insert(other.directory_id, initial_voter(other, named));
    }
    if !members.is_empty() {
        return DiscoveryStep::Join(members);
    }
    if !missing.is_empty() {
        return wait_for(&missing.join(", "), options);
    }
    if !options.may_bootstrap || !initial_voters.contains_key(&me.directory_id) {
        return DiscoveryStep::Wait(
            "none of the configured controllers belongs to a cluster yet".into(),
        );
    }
    let others = answers.iter().filter_map(|(_, answer)| answer.as_ref().ok());
    let all: Vec<&NodeInfo> = others.chain([me]).collect();
    choose_creator(me, adopted, &all, initial_voters)
}

/// Chooses the controller that creates the cluster: the one with the most recent adopted log, or
/// else the lowest id.
fn choose_creator(
    me: &NodeInfo,
    adopted: Option<&Adopted>,
    all: &[&NodeInfo],
    initial_voters: BTreeMap<DirectoryId, Member>,
) -> DiscoveryStep {
    let creator = all.iter().max_by_key(|one| (one.adopted, Reverse(one.node_id)));
    let creator = creator.map_or(me.node_id, |one| one.node_id);
    if creator != me.node_id {
        return DiscoveryStep::Wait(format!(
            "all controllers are up; node {creator} creates the cluster"
        ));
    }
    if initial_voters.values().filter(|member| member.node_id == creator).count() > 1 {
        return DiscoveryStep::Refuse(format!(
            "two controllers have node.id {creator}; give each controller its own node.id"
        ));
    }
    let adopters = all.iter().filter(|one| one.adopted.is_some());
    let adopters: Vec<NodeId> = adopters.map(|one| one.node_id).collect();
    match adopted.map(|adopted| adopted.check_majority(&adopters)) {
        Some(Err(reason)) => DiscoveryStep::Refuse(reason),
        Some(Ok(())) | None => DiscoveryStep::Create(initial_voters),
    }
}

fn wait_for(missing: &str, options: &JoinOptions) -> DiscoveryStep {
    DiscoveryStep::Wait(if options.may_bootstrap {
        format!("waiting for all controllers to create a new cluster; missing: {missing}")
    } else {
        format!(
            "waiting for a controller to let this node join; missing: {missing}. If a controller closes the connection, its log says why"
        )
    })
}

/// Returns a step if another controller's answer contradicts the configuration.
fn contradiction(
    me: &NodeInfo,
    named: &ConfiguredController,
    other: &NodeInfo,
) -> Option<DiscoveryStep> {
    let at = address(&named.endpoints);
    let found = other.node_id;
    if let Some(id) = named.id.filter(|id| found != *id) {
        let reason = format!("expected node {id} at {at}, but found node {found}");
        return Some(DiscoveryStep::Refuse(reason));
    }
    belongs_elsewhere(me, other, &at).map(DiscoveryStep::OtherCluster)
}

/// Returns a controller's entry in the first membership. The address of a controller with a
/// configured id comes from the configuration.
fn initial_voter(node_info: &NodeInfo, named: &ConfiguredController) -> Member {
    let advertises = named.id.is_none() && !node_info.endpoints.is_empty();
    let endpoints = if advertises { node_info.endpoints.clone() } else { named.endpoints.to_vec() };
    Member { node_id: node_info.node_id, endpoints, features: node_info.features.clone() }
}

#[cfg(test)]
mod tests {
    use engine::metadata::Image;
    use protocol::ids::{LeaderEpoch, Offset};

    use super::*;
    use crate::adopted::LogEnd;
    use crate::message::QuorumRole;

    fn node_info(id: i32, has_log: bool) -> NodeInfo {
        let directory_id = DirectoryId::from_random(u128::try_from(id).expect("small") << 8);
        NodeInfo {
            node_id: NodeId(id),
            directory_id,
            cluster_id: None,
            has_log,
            endpoints: Vec::new(),
            features: Vec::new(),
            adopted: None,
        }
    }

    fn options(controllers: Vec<ConfiguredController>) -> JoinOptions {
        JoinOptions { controllers, may_bootstrap: true, role: QuorumRole::Voter }
    }

    fn named(id: i32) -> ConfiguredController {
        ConfiguredController { id: Some(NodeId(id)), endpoints: Vec::new().into() }
    }

    fn step_of(me: i32, answers: [Result<NodeInfo, String>; 2]) -> DiscoveryStep {
        let options = options([1, 2, 3].map(named).into());
        let others = options.controllers.iter().filter(|named| named.id != Some(NodeId(me)));
        next_step(&node_info(me, false), None, &options, &others.zip(answers).collect::<Vec<_>>())
    }

    #[test]
    fn one_node_creates_the_cluster_once_all_controllers_are_up_and_empty() {
        let empty = |id| Ok(node_info(id, false));
        assert!(
            matches!(step_of(1, [empty(2), empty(3)]), DiscoveryStep::Create(all) if all.len() == 3)
        );
        assert!(matches!(step_of(2, [empty(1), empty(3)]), DiscoveryStep::Wait(_)));
        assert!(matches!(step_of(1, [empty(2), Err("refused".into())]), DiscoveryStep::Wait(_)));
        let existing = step_of(1, [empty(2), Ok(node_info(3, true))]);
        assert!(matches!(existing, DiscoveryStep::Join(members) if members.len() == 1));
        assert!(matches!(step_of(1, [empty(2), empty(5)]), DiscoveryStep::Refuse(_)));
    }

    #[test]
    fn a_controller_configured_without_an_id_is_identified_by_its_node_info() {
        let without_id = || ConfiguredController { id: None, endpoints: Vec::new().into() };
        let next_step = |me: i32, others: &[i32]| {
            let options = options(others.iter().map(|_| without_id()).collect());
            let answers = others.iter().map(|id| Ok(node_info(*id, false)));
            let answers: Vec<_> = options.controllers.iter().zip(answers).collect();
            next_step(&node_info(me, false), None, &options, &answers)
        };
        assert!(matches!(next_step(1, &[1]), DiscoveryStep::Create(all) if all.len() == 1));
        assert!(matches!(next_step(1, &[1, 2, 3]), DiscoveryStep::Create(all) if all.len() == 3));
        assert!(matches!(next_step(2, &[1, 2, 3]), DiscoveryStep::Wait(_)));
        // Node 1 is not one of the configured controllers.
        assert!(matches!(next_step(1, &[2]), DiscoveryStep::Wait(_)));
    }

    #[test]
    fn controllers_of_different_clusters_do_not_merge() {
        let of = |id, cluster: &str| NodeInfo {
            cluster_id: Some(cluster.into()),
            ..node_info(id, false)
        };
        let options = options([1, 2].map(named).into());
        let theirs = |theirs| {
            next_step(
                &of(1, "ours"),
                None,
                &options,
                &[(&options.controllers[1], Ok(of(2, theirs)))],
            )
        };
        assert!(matches!(theirs("theirs"), DiscoveryStep::OtherCluster(_)));
        assert!(matches!(theirs("ours"), DiscoveryStep::Create(_)));
    }

    /// Returns the steps of three controllers whose adopted logs end at these epochs and offsets.
    fn after_adoption(ends: [Option<(i32, i64)>; 3]) -> [DiscoveryStep; 3] {
        let options = options([1, 2, 3].map(named).into());
        let of = |id: i32| {
            let end = ends[usize::try_from(id - 1).expect("small")];
            let end = end.map(|end| LogEnd { epoch: LeaderEpoch(end.0), offset: Offset(end.1) });
            NodeInfo { adopted: end, ..node_info(id, false) }
        };
        [1, 2, 3].map(|me| {
            let voters = [1, 2, 3].map(NodeId).to_vec();
            let adopted =
                of(me).adopted.map(|end| Adopted { end, voters, image: Image::default() });
            let others = options.controllers.iter().zip(1..).filter(|(_, id)| *id != me);
            let answers: Vec<_> = others.map(|(named, id)| (named, Ok(of(id)))).collect();
            next_step(&of(me), adopted.as_ref(), &options, &answers)
        })
    }

    #[test]
    fn the_most_recent_adopted_log_of_a_majority_creates_the_cluster() {
        use DiscoveryStep::{Create, Refuse, Wait};
        let longest = after_adoption([Some((4, 70)), Some((4, 70)), Some((4, 71))]);
        assert!(matches!(longest, [Wait(_), Wait(_), Create(_)]));
        let latest_epoch = after_adoption([Some((4, 90)), Some((5, 80)), Some((5, 80))]);
        assert!(matches!(latest_epoch, [Wait(_), Create(_), Wait(_)]));
        let new_disk = after_adoption([None, Some((4, 70)), Some((4, 60))]);
        assert!(matches!(new_disk, [Wait(_), Create(_), Wait(_)]));
        let minority = after_adoption([None, None, Some((4, 70))]);
        assert!(matches!(minority, [Wait(_), Wait(_), Refuse(_)]));
    }

    #[test]
    fn the_only_restored_controller_creates_the_cluster() {
        let options = options([1, 2].map(named).into());
        let adopted = Adopted::restored(Image::default());
        let empty = node_info(1, false);
        let restored = NodeInfo { adopted: Some(adopted.end), ..node_info(2, false) };
        let first =
            next_step(&empty, None, &options, &[(&options.controllers[1], Ok(restored.clone()))]);
        assert!(matches!(first, DiscoveryStep::Wait(_)));
        let second =
            next_step(&restored, Some(&adopted), &options, &[(&options.controllers[0], Ok(empty))]);
        assert!(matches!(second, DiscoveryStep::Create(_)));
    }
}
