//! Attacks on TLS and authorization, and secured clusters.

mod cluster_file;
mod controllers;
mod extensions;
mod limits;
mod names;
mod partial;
mod renewal;
mod secure;
mod truststores;
mod work;

use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);
