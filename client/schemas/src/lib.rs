//! Avro, JSON Schema and Protobuf, as schema registries treat them. The registry, the command line
//! and the console share this crate.
//!
//! docs/decisions/schema-registry.md says which parts come from libraries.

mod avro;
mod decoder;
mod difference;
mod json;
mod model;
mod protobuf;
mod registry;
mod schema;

pub use avro::{allow_large_values, decode_container, is_container};
pub use decoder::{Decoded, Decoder, Part, SchemaId, frame};
pub use difference::{Change, Line, difference, readable};
pub use model::{Form, Format, Import, Incompatibility, Invalid, Policy, Source, Steps};
pub use registry::{Reference, Registry, RegistryError, Version, escape};
pub use schema::Schema;
