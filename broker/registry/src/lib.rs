//! The schema registry: Confluent's REST API, stored in the topic `_schemas`
//! (docs/decisions/schema-registry.md).
//!
//! A broker keeps a whole copy of the topic. It decides a change on that copy, and the leader
//! appends the change only if the topic has not grown meanwhile. So all changes have one order,
//! although any broker makes them.
//!
//! | module | subject |
//! |---|---|
//! | `record`, `part` | the records of the topic, and their batches |
//! | `catalog` | the subjects, schemas and settings that they describe |
//! | `api` | the answer to a request, as a pure function of a catalog |
//! | `replica` | keeps this broker's catalog current |
//! | `service` | runs a request: pulls, answers, appends, and repeats |
//! | `permissions` | the caller's permissions |
//! | `port` | the HTTP port |

mod api;
mod catalog;
mod part;
mod permissions;
mod port;
mod record;
mod replica;
mod service;

pub use port::RegistryPort;
pub use service::SchemaRegistry;
