//! AddRaftVoter (key 80): makes a controller a voter of the metadata quorum (KIP-853).

use std::sync::Arc;

use engine::controller::ApiError;
use engine::metadata::Endpoint;
use protocol::ids::NodeId;
use protocol::messages::{AddRaftVoterRequest, AddRaftVoterResponse};
use raft::Member;
use storage::dir::DirectoryId;

use crate::api::prelude::*;

impl Api for AddRaftVoterRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=0;
    const ON_CONTROLLERS: bool = true;

    shape!(error_code, error_message);
    needs!(Alter on Cluster);

    fn handle(call: Call<'_>, request: Self) -> Stage<AddRaftVoterResponse> {
        let broker = Arc::clone(call.broker);
        Stage::running(async move {
            let endpoints = request.listeners.iter().map(|listener| Endpoint {
                listener: listener.name.as_str().into(),
                host: listener.host.as_str().into(),
                port: listener.port,
                security_protocol: 0,
            });
            let node_id = NodeId(request.voter_id);
            let member = Member { node_id, endpoints: endpoints.collect(), features: Vec::new() };
            let outcome = match voter(
                &broker.node.cluster_id,
                &request.cluster_id,
                request.voter_directory_id,
            ) {
                Ok(_) if member.endpoints.is_empty() => Err(ApiError::new(
                    ErrorCode::InvalidRequest,
                    "the request has no endpoint for the controller",
                )),
                Ok(id) => broker.node.controller.add_voter(id, member).await,
                Err(refusal) => Err(refusal),
            };
            with_outcome!(AddRaftVoterResponse::default(), outcome)
        })
    }
}

/// Returns the directory id of the voter, or an error if the request is for another cluster.
pub(super) fn voter(
    ours: &str,
    cluster_id: &Option<StrBytes>,
    directory_id: uuid::Uuid,
) -> Result<DirectoryId, ApiError> {
    if let Some(theirs) = cluster_id.as_ref().filter(|theirs| theirs.as_str() != ours) {
        let message = format!("the request is for cluster {theirs}, but this is cluster {ours}");
        return Err(ApiError::new(ErrorCode::InconsistentClusterId, message));
    }
    DirectoryId::new(directory_id).ok_or_else(|| {
        let message = "missing directory id: see directory.id in the controller's meta.properties";
        ApiError::new(ErrorCode::InvalidRequest, message)
    })
}
