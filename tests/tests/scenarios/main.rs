//! The long simulations, which belong to the system tier: partial failures, links and tiers (docs/internals/testing.md).

mod links;
mod partial;
mod tiers;

/// The broker's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
