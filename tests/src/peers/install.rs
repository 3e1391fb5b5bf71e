//! Installs each peer once, however many tests use it.

use crate::process::target_dir;
use anyhow::{Context, Result};
use std::fs::{self, File};
use std::path::{Path, PathBuf};

/// A file, written last, that holds the recipe: a description of what was installed. If it is
/// missing or differs, the peer is reinstalled.
const MARKER: &str = ".installed";

/// Returns the directory of the peer `name`, after running `install` there unless it has already
/// succeeded with this `recipe`.
///
/// Other processes that want the same peer wait. A failed attempt is repeated once, as downloads
/// fail now and then.
pub fn once(name: &str, recipe: &str, install: impl Fn(&Path) -> Result<()>) -> Result<PathBuf> {
    let dir = peers_dir().join(name);
    let _lock = lock(name)?;
    if fs::read_to_string(dir.join(MARKER)).is_ok_and(|installed| installed == recipe) {
        return Ok(dir);
    }
    let attempt = || {
        if dir.exists() {
            fs::remove_dir_all(&dir).with_context(|| format!("remove {}", dir.display()))?;
        }
        fs::create_dir_all(&dir).with_context(|| format!("create {}", dir.display()))?;
        install(&dir)
    };
    attempt().or_else(|_| attempt()).with_context(|| format!("install the peer {name}"))?;
    fs::write(dir.join(MARKER), recipe).context("mark the peer as installed")?;
    Ok(dir)
}

/// Runs `build` in the directory of the peer `name` on every call, one process at a time. Use this
/// for tools that track by themselves what is out of date.
pub fn always(name: &str, build: impl Fn(&Path) -> Result<()>) -> Result<PathBuf> {
    let dir = peers_dir().join(name);
    let _lock = lock(name)?;
    fs::create_dir_all(&dir).with_context(|| format!("create {}", dir.display()))?;
    build(&dir).or_else(|_| build(&dir)).with_context(|| format!("build the peer {name}"))?;
    Ok(dir)
}

fn peers_dir() -> PathBuf {
    target_dir().join("peers")
}

/// Locks the peer `name` until the returned file is closed.
fn lock(name: &str) -> Result<File> {
    fs::create_dir_all(peers_dir()).context("create the peers' directory")?;
    let path = peers_dir().join(format!("{name}.lock"));
    let file = File::create(&path).with_context(|| format!("create {}", path.display()))?;
    file.lock().with_context(|| format!("lock {}", path.display()))?;
    Ok(file)
}
