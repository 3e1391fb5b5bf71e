//! The clients of a run. All of them use our real client library, each in its own way.

mod copier;
mod member;
mod operator;
mod reader;
mod subscriber;
mod tenant;
mod worker;
mod writer;

pub(super) use copier::{COPIERS, copy};
pub(super) use member::{GROUP, Member};
pub(super) use operator::{ACTIONS, Action, elect_uncleanly, operate};
pub(super) use reader::Reader;
pub(super) use subscriber::{SUBSCRIBERS, subscribe};
pub(super) use tenant::churn_topics;
pub(super) use worker::{WORKERS, configure_queue, work};
pub(super) use writer::{write, write_while};
