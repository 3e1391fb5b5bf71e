//! Share groups with faults, several brokers and limits. The default tier covers their features.

mod access;
mod backlogs;
mod commands;
mod dispatch;
mod failures;
mod faults;
mod handover;
mod hints;
mod memory;

use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use client::admin::NewTopic;
use client::producer::Record;
use client::share::AcknowledgeType;
use protocol::ErrorCode;
use protocol::fields::text;
use protocol::ids::{Offset, TimestampMs, TopicName};
use protocol::messages::share::*;
use protocol::messages::{FindCoordinatorRequest, ShareFetchResponse};
use sapwood_tests::fixtures::queue::*;
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Properties, Sapwood, free_port, run_sapwood, wait};
use sapwood_tests::raw_client::RawClient;
use sapwood_tests::test_client::{TestClient, partition};
use uuid::Uuid;
