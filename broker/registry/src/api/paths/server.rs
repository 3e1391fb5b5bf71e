//! `/`, `/schemas/types` and `/v1/metadata`: facts about the registry itself.

use schemas::Format;
use serde_json::json;

use crate::api::call::Call;
use crate::api::failure::Outcome;
use crate::api::reply;

pub(in crate::api) fn root(_: &mut Call<'_>) -> Outcome {
    reply::json(&json!({}))
}

pub(in crate::api) fn types(_: &mut Call<'_>) -> Outcome {
    reply::json(&[Format::Json, Format::Protobuf, Format::Avro].map(Format::name))
}

/// Serializers ask for associations. After a 404, the Node.js serializer tries its other URLs, and
/// fails if the last one is down.
pub(in crate::api) fn associations(_: &mut Call<'_>) -> Outcome {
    reply::json(&json!([]))
}

pub(in crate::api) fn id(call: &mut Call<'_>) -> Outcome {
    let clusters = json!({
        "kafka-cluster": call.context.cluster_id,
        "schema-registry-cluster": "schema-registry",
    });
    reply::json(&json!({"scope": {"path": [], "clusters": clusters}, "id": ""}))
}

pub(in crate::api) fn version(_: &mut Call<'_>) -> Outcome {
    reply::json(&json!({"version": env!("CARGO_PKG_VERSION"), "commitId": "sapwood"}))
}
