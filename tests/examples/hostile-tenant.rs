//! Runs the hostile tenant on 100 connections, for `bench/compare hostile`. Prints a line when the
//! attack begins.
//!
//! The arguments are the addresses of [`Ports`], in the order of its fields, and the duration in
//! seconds.

use std::time::Duration;

use anyhow::{Result, bail};
use sapwood_tests::hostile::{Ports, Tenant};

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [open, logins, http, seconds] = arguments.as_slice() else {
        bail!("usage: hostile-tenant OPEN LOGINS HTTP SECONDS");
    };
    let ports = Ports { open: open.parse()?, logins: logins.parse()?, http: http.parse()? };
    let mut tenant = Tenant::set_up(ports);
    println!("attacking");
    tenant.flood(100, Duration::from_secs(seconds.parse()?));
    Ok(())
}
