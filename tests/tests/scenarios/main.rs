//! The long simulations, which belong to the system tier: partial failures, links, tiers, backups,
//! schemas and queues (docs/internals/testing.md).

mod backups;
mod leadership;
mod links;
mod partial;
mod queues;
mod registry;
mod tiers;

/// The broker's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
