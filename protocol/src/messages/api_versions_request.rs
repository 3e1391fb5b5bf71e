//! The request of ApiVersions, versions 0 to 5.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::StrBytes;
use crate::ids::NodeId;

/// The first request of a client, which asks for the supported versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiVersionsRequest {
    /// The name of the client library. Since version 3 (KIP-511).
    pub client_software_name: StrBytes,
    /// The version of the client library. Since version 3.
    pub client_software_version: StrBytes,
    /// The cluster that the client expects; `None` if it is not known yet. Since version 5
    /// (KIP-1242).
    pub cluster_id: Option<StrBytes>,
    /// The node that the client expects; −1 if it is not known yet. Since version 5.
    pub node_id: NodeId,
    /// Fields from newer clients.
    pub unknown_tagged_fields: BTreeMap<i32, Bytes>,
}

impl Default for ApiVersionsRequest {
    fn default() -> Self {
        Self {
            client_software_name: StrBytes::default(),
            client_software_version: StrBytes::default(),
            cluster_id: None,
            node_id: NodeId(-1),
            unknown_tagged_fields: BTreeMap::new(),
        }
    }
}

impl ApiVersionsRequest {
    /// Sets the name of the client library.
    pub fn with_client_software_name(self, client_software_name: StrBytes) -> Self {
        Self { client_software_name, ..self }
    }

    /// Sets the version of the client library.
    pub fn with_client_software_version(self, client_software_version: StrBytes) -> Self {
        Self { client_software_version, ..self }
    }

    /// Sets the cluster that the client expects.
    pub fn with_cluster_id(self, cluster_id: Option<StrBytes>) -> Self {
        Self { cluster_id, ..self }
    }

    /// Sets the node that the client expects.
    pub fn with_node_id(self, node_id: NodeId) -> Self {
        Self { node_id, ..self }
    }
}
