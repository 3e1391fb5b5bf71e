//! Checks the connection scheduler with loom, which runs a model in every order of its threads'
//! steps (docs/decisions/scheduler.md). `tests/run extended` runs these tests.
//!
//! The modules with a `path` are the broker's own source files.

#![cfg(test)]

#[path = "../../../broker/server/src/scheduling/fair_scheduler/connection.rs"]
mod connection;
mod models;
#[path = "../../../broker/server/src/scheduling/fair_scheduler/origin.rs"]
mod origin;
mod primitives;
#[path = "../../../broker/server/src/scheduling/fair_scheduler/scheduler.rs"]
mod scheduler;
#[path = "../../../broker/server/src/scheduling/fair_scheduler/slots.rs"]
mod slots;
#[path = "../../../broker/server/src/scheduling/fair_scheduler/status.rs"]
mod status;
#[path = "../../../broker/server/src/scheduling/tenant.rs"]
mod tenant;

use self::tenant::Tenant;
