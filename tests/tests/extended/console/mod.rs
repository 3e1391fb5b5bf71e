//! The console's forms, permissions and limits, and its pages for queues and schemas.

mod authorization;
mod changes;
mod exposure;
mod memory;
mod queues;
mod schemas;
mod secured;

use sapwood_tests::fixtures::console_client;
