//! Share groups, through the wire (docs/guides/queues.md).

mod admin;
mod dead_letters;
mod delivery;
mod features;
mod read_ahead;
mod requests;

use std::ops::Range;
use std::time::Duration;

use client::producer::Record;
use client::share::AcknowledgeType;
use protocol::ErrorCode;
use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::fields::text;
use protocol::ids::{Offset, TimestampMs};
use protocol::messages::FindCoordinatorRequest;
use protocol::messages::share::*;
use sapwood_tests::fixtures::queue::*;
use sapwood_tests::process::wait;
use sapwood_tests::raw_client::RawClient;
use sapwood_tests::test_client::partition;
use uuid::Uuid;
