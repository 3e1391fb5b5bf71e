//! The requests about the cluster, its quorum and its features.

use protocol::ApiKey;
use protocol::messages::*;
use sapwood_tests::raw_client::RawClient;
use uuid::Uuid;

use super::session::{Session, TIMEOUT_MS, text, topic, when};

pub(crate) fn describe(session: &mut Session) {
    let software = |version, name| {
        new!(ApiVersionsRequest {
            client_software_name: when(version >= 3, text(name)),
            client_software_version: when(version >= 3, text("1")),
        })
    };
    session.every("", |version| software(version, "responses"));
    for version in session.versions(ApiKey::ApiVersions).filter(|version| *version >= 3) {
        session.check("illegal name", version, &software(version, "?"));
    }
    session.every("", |version| {
        new!(DescribeClusterRequest {
            include_cluster_authorized_operations: true,
            include_fenced_brokers: version >= 2,
        })
    });
    let controllers =
        |version| new!(DescribeClusterRequest { endpoint_type: if version >= 1 { 2 } else { 1 } });
    session.every("wrong endpoint", controllers);
    let controller = session.properties.get("controller.quorum.bootstrap.servers");
    session.client = RawClient::connect(controller.parse().expect("an address"));
    session.every("on a controller", controllers);
    session.client = RawClient::connect(session.properties.address());
    session.every("", |_| {
        let topic_name = topic("__cluster_metadata");
        let partitions = vec![Default::default()];
        let topics = vec![new!(describe_quorum_request::TopicData { topic_name, partitions })];
        new!(DescribeQuorumRequest { topics })
    });
}

/// Ends with a request that unregisters the broker.
pub(crate) fn change(session: &mut Session) {
    let update = |feature| {
        let feature = text(feature);
        let key = new!(update_features_request::FeatureUpdateKey { feature, max_version_level: 1 });
        new!(UpdateFeaturesRequest { feature_updates: vec![key] })
    };
    session.every("", |_| update("group.version"));
    session.every("unknown feature", |_| update("unknown.version"));
    // A change of the voters can only succeed with a second controller.
    let voter_directory_id = Uuid::from_u128(7 << 64);
    session.every("duplicate voter", |_| {
        let name = text("CONTROLLER");
        let host = text("localhost");
        let listeners = vec![new!(add_raft_voter_request::Listener { name, host, port: 1 })];
        let voter = new!(AddRaftVoterRequest { voter_id: 1, voter_directory_id, listeners });
        voter.with_cluster_id(None).with_timeout_ms(TIMEOUT_MS)
    });
    session.every("unknown voter", |_| {
        new!(RemoveRaftVoterRequest { cluster_id: None, voter_id: 7, voter_directory_id })
    });
    session.every("unknown broker", |_| new!(UnregisterBrokerRequest { broker_id: BrokerId(7) }));
    session.every("", |_| new!(UnregisterBrokerRequest { broker_id: BrokerId(1) }));
}
