//! Tiered storage, backups and restores, as their guide shows them. The extended tier has the rest.

mod guide;
mod restore_command;

use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
