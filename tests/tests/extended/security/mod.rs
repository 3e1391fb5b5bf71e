//! Attacks on TLS and authorization, and secured clusters.

mod cluster_file;
mod controllers;
mod expensive_work;
mod extensions;
mod limits;
mod names;
mod partial_permissions;
mod renewal;
mod secure;
mod truststores;

use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);
