//! RemoveRaftVoter (key 81): removes a controller from the voters of the metadata quorum (KIP-853).

use std::sync::Arc;

use protocol::ids::NodeId;
use protocol::messages::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};

use super::add_raft_voter::voter;
use crate::api::prelude::*;

impl Api for RemoveRaftVoterRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=0;
    const ON_CONTROLLERS: bool = true;

    shape!(error_code, error_message);
    needs!(Alter on Cluster);

    fn handle(call: Call<'_>, request: Self) -> Stage<RemoveRaftVoterResponse> {
        let broker = Arc::clone(call.broker);
        Stage::running(async move {
            let node = NodeId(request.voter_id);
            let id =
                voter(&broker.node.cluster_id, &request.cluster_id, request.voter_directory_id);
            let outcome = match id {
                Ok(id) => broker.node.controller.remove_voter(node, id).await,
                Err(refusal) => Err(refusal),
            };
            with_outcome!(RemoveRaftVoterResponse::default(), outcome)
        })
    }
}
