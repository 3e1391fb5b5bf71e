//! The mutations of the schema registry (docs/decisions/schema-registry.md).

use super::{By, Mutation};

pub(super) const MUTATIONS: &[Mutation] = &[Mutation {
    description: "the leader appends a schema although the log has grown",
    by: By::Registry,
    file: "broker/server/src/schemas/append.rs",
    place: "«cursor::find(&partition, after) != Some(partition.offsets().end)»",
    wrong: "false",
}];

pub(super) const MUTATIONS_OF_ELECTIONS: &[Mutation] = &[Mutation {
    description: "a new leader assigns the id of a schema that only the former one has (found by a seed)",
    by: By::Registry,
    file: "broker/server/src/schemas/read.rs",
    place: "«image.brokers().len() > 1»",
    wrong: "false",
}];
