//! The schema registry.

use crate::check::{Check, at_least};
use crate::definition::{CLUSTER_WIDE, READ_ONLY, section};
use crate::listeners::HttpListener;
use crate::value::Count;

section! {
    /// The brokers have a [schema registry](../guides/schema-registry.md) with the API of
    /// Confluent's.
    Schemas, "The schema registry";

    /// If true, the registry accepts changes. The first change creates the topic `_schemas` or
    /// takes it over; from then on, only the brokers write to it. Sapwood-specific.
    enable: bool = "schema.registry.enable", "false", Check::Any, CLUSTER_WIDE;
    /// The address for the registry's REST API, as `host:port` or `https://host:port`, usually with
    /// port 8081; empty for none. HTTPS uses the certificate in `ssl.keystore.location` or
    /// `listener.name.registry.ssl.keystore.location`, and `listener.name.registry.ssl.client.auth`
    /// lets clients log in with certificates. Sapwood-specific.
    listener: HttpListener = "schema.registry.listener", "", Check::Any, READ_ONLY;
    /// The maximum size of all schemas. Each broker that answers requests keeps them in memory.
    /// Sapwood-specific.
    max_bytes: Count<i64> = "schema.registry.max.bytes", "268435456", at_least(0), CLUSTER_WIDE;
    /// The maximum size of the schemas that one user has registered. Sapwood-specific.
    max_bytes_per_user: Count<i64> = "schema.registry.max.bytes.per.user", "67108864", at_least(0), CLUSTER_WIDE;
}
