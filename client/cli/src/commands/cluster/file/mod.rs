//! `sapwood cluster export|diff|apply`: the topics, settings, users, ACLs and quotas of a cluster
//! as a file.
//!
//! A file ([`read`], [`write`]) and a cluster ([`fetch`]) both become a [`state::State`]. [`plan`]
//! compares the two without any I/O, and returns the [`step::Step`]s that lead from one to the
//! other. [`executor`] validates all steps before it executes the first one.
//!
//! Nothing is remembered between runs, so running `apply` again completes a run that was
//! interrupted.

mod apply;
mod diff;
mod executor;
mod export;
mod fetch;
mod lockout;
mod node;
mod plan;
mod read;
mod state;
mod step;
mod write;

pub(super) use apply::Apply;
pub(super) use diff::Diff;
pub(super) use export::Export;
