//! The long simulations, which belong to the system tier: partial failures and links (docs/internals/testing.md).

mod links;
mod partial;

/// The broker's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
