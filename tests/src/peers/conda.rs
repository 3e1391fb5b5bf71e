//! Programs from conda-forge, installed into cargo's target directory by `micromamba`.

use super::install;
use crate::process::run_checked;
use anyhow::{Context, Result};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(900);

/// Installs these packages, such as `etcd=3.4`, with their dependencies. Returns a directory that
/// has their programs in `bin`.
pub fn environment(name: &str, packages: &[&str]) -> Result<PathBuf> {
    let create = |dir: &Path| {
        let mut micromamba = Command::new("micromamba");
        micromamba.args(["create", "--yes", "--quiet", "--override-channels"]);
        micromamba.args(["--channel", "conda-forge", "--prefix"]).arg(dir.join("environment"));
        let created = run_checked("micromamba create", micromamba.args(packages), LIMIT);
        created.map(drop).context("this test needs micromamba (https://mamba.readthedocs.io)")
    };
    Ok(install::once(name, &packages.join(" "), create)?.join("environment"))
}

/// Returns Python 3.11, with pip, for old clients that do not run on the current version.
pub(super) fn old_python() -> Result<PathBuf> {
    Ok(environment("python-3.11", &["python=3.11", "pip"])?.join("bin/python"))
}

/// Returns Java 17. Kafka before 3.9.1 and Spark call `Subject.getSubject`, which always fails since
/// Java 24 (JEP 486).
pub(super) fn old_java() -> Result<PathBuf> {
    Ok(environment("java-17", &["openjdk=17"])?.join("bin/java"))
}
