//! Chooses the data directory in a container image.
//!
//! Each image has its own default for `log.dirs`, and users mount their volumes there. So the
//! broker looks for the volume.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};
use rustix::io::Errno;

use super::Translation;
use crate::layers::Origin;
use crate::problem::{Problem, Severity};

/// The data directories of the images, in order of precedence.
const DIRS: [&str; 4] =
    ["/var/lib/kafka/data", "/bitnami/kafka/data", "/tmp/kraft-combined-logs", "/tmp/kafka-logs"];

/// Sets `log.dirs` to the user's volume, unless it is set. `default` is the directory for a
/// container without such a volume.
pub(super) fn choose(translation: &mut Translation<'_>, default: &Path) {
    if translation.root().is_none() {
        return;
    }
    let mounts = mounts(translation);
    let is_mounted =
        |dir: &Path| has_data(dir) || mounts.iter().any(|mount| dir.starts_with(mount));
    let volumes: Vec<PathBuf> =
        DIRS.iter().map(|dir| translation.path(dir)).filter(|dir| is_mounted(dir)).collect();
    let volume = volumes.iter().find(|dir| has_data(dir)).or(volumes.first());
    // Bitnami's image always sets `log.dirs`, so `log.dir` has no effect there.
    let is_bitnamis = volume.is_some_and(|dir| dir.ends_with("bitnami/kafka/data"));
    let single = translation.get("log.dir").filter(|_| !is_bitnamis);
    let named = translation.get("log.dirs").or(single).map(str::to_owned);
    let dirs = named
        .clone()
        .unwrap_or_else(|| volume.map_or(default, PathBuf::as_path).to_string_lossy().into());
    let what = format!("the data is in {dirs}");
    match (named, volume) {
        (None, Some(volume)) if !has_data(volume) && has_data(default) => {
            let reason = format!(
                "the volume {dirs} is empty, but {} has the data of an earlier start",
                default.display()
            );
            translation.problems.push(Problem::error(
                "log.dirs is not set",
                reason,
                "Set KAFKA_LOG_DIRS to one of them",
            ));
        }
        (Some(_), Some(volume)) if !dirs.split(',').any(|dir| is_mounted(dir.trim().as_ref())) => {
            let reason = format!(
                "it is lost with the container, while the volume {} stays unused",
                volume.display()
            );
            let problem = Problem::error(what, reason, "Set KAFKA_LOG_DIRS to the volume");
            let severity = if has_data(volume) { Severity::Error } else { Severity::Warning };
            translation.problems.push(problem.with_severity(severity));
        }
        (named, _) => {
            if named.is_none() {
                translation.set_default("log.dirs", &dirs, Origin::Image);
            }
            let reason = "only a volume there keeps it when the container is removed";
            translation.problems.push(
                Problem::error(what, reason, "No action is needed").with_severity(Severity::Info),
            );
        }
    }
    // With several directories, the broker may start without one of them.
    if !dirs.contains(',') {
        translation.problems.extend(unwritable(dirs.as_ref()));
    }
}

fn has_data(dir: &Path) -> bool {
    dir.join("meta.properties").exists()
}

/// Returns the mount points. A mount on `/` or `/tmp` is not meant for the data.
fn mounts(translation: &Translation<'_>) -> Vec<PathBuf> {
    let table =
        std::fs::read_to_string(translation.path("/proc/self/mountinfo")).unwrap_or_default();
    let points = table.lines().filter_map(|line| line.split(' ').nth(4));
    points
        .filter(|point| !["/", "/tmp"].contains(point))
        .map(|point| translation.path(point))
        .collect()
}

/// The images run as different users, so a volume that was prepared for one of them may belong to
/// another user.
fn unwritable(dir: &Path) -> Option<Problem> {
    let (existing, info) = dir.ancestors().find_map(|dir| Some((dir, dir.metadata().ok()?)))?;
    (access(existing, Access::WRITE_OK) == Err(Errno::ACCESS)).then(|| {
        let user = rustix::process::geteuid().as_raw();
        let owner = info.uid();
        Problem::error(
            format!("the broker cannot write to {}", dir.display()),
            format!("it runs as user {user}, but {} belongs to user {owner}", existing.display()),
            format!(
                "Run the container with `user: \"{owner}\"`, or give the directory to user {user}"
            ),
        )
    })
}
