//! The schema registry, through the command line. The extended tier covers its failures and logins.

mod commands;

use std::time::Duration;

use sapwood_tests::fixtures::registry::enable;

const LIMIT: Duration = Duration::from_secs(60);
