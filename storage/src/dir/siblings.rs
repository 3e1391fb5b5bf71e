//! Siblings: each log dir of a broker lists all of the broker's log dirs, and the location of its metadata log.
//!
//! Suppose that a broker starts without one of its log dirs, because a disk is not mounted or a line is missing in `log.dirs`. It would
//! find no trace of that dir's partitions, and would recreate them empty in another dir, silently losing data. Each dir therefore lists the
//! IDs of all dirs, and the broker refuses to start without one of them. It also refuses to start without the metadata log: no topic would
//! be known, and every partition would be set aside. The paths are used only in error messages, since a dir may be remounted at another
//! path.
//!
//! ```text
//! 4_4QedThQ2iamiPueYyk8Q /var/lib/sapwood/a
//! Pj8QmLwUQ3-0Ch9TqZ9X0g /var/lib/sapwood/b
//! metadata /var/lib/sapwood/a
//! ```

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use super::{DirectoryId, LogDir};
use crate::checkpoint::{read_if_exists, replace};
use crate::disk::Disk;

/// The name of the file in each log dir.
pub const SIBLINGS_FILE_NAME: &str = "sapwood-log-dirs";

/// The first word of the line for the metadata log.
const METADATA: &str = "metadata";

/// The reason why a broker cannot start with these log dirs.
#[derive(Debug, thiserror::Error)]
pub enum SiblingsError {
    /// A log dir is missing.
    #[error(
        "the log dir that was last at {} (directory.id={id}) is missing, and without it its \
         partitions would start empty. Mount it, and add it to log.dirs. If it is lost for good, \
         delete the file {} in the other log dirs to start without its data",
        last_path,
        SIBLINGS_FILE_NAME
    )]
    Missing {
        /// Its id.
        id: DirectoryId,
        /// The path where it was when the broker last started.
        last_path: String,
    },
    /// The metadata log is missing.
    #[error(
        "the metadata log that was last in {last_path} is missing: without it no topic is known, \
         and all partitions would be set aside. Mount that directory, or set metadata.log.dir to \
         its new location. If it is lost for good, delete the file {} in every log dir, and create \
         the topics again",
        SIBLINGS_FILE_NAME
    )]
    NoMetadata {
        /// The path where it was when the broker last started.
        last_path: String,
    },
    /// An I/O error.
    #[error("log dir {}: cannot {doing} {}: {error}", path.display(), SIBLINGS_FILE_NAME)]
    Io {
        /// The log dir.
        path: PathBuf,
        /// The operation that failed.
        doing: &'static str,
        /// The underlying error.
        #[source]
        error: io::Error,
    },
}

/// Checks that the metadata log and every log dir that the broker had at its last start are still present.
///
/// # Errors
/// [`SiblingsError`].
pub fn check_siblings<D: Disk>(
    dirs: &[&LogDir<D>],
    has_metadata: bool,
) -> Result<(), SiblingsError> {
    let present = present(dirs);
    for dir in dirs {
        let text = read(dir)?;
        for (what, path) in text.lines().filter_map(|line| line.split_once(' ')) {
            let last_path = path.to_owned();
            match what.parse::<DirectoryId>() {
                Ok(id) if !present.contains_key(&id) => {
                    return Err(SiblingsError::Missing { id, last_path });
                }
                Err(_) if what == METADATA && !has_metadata => {
                    return Err(SiblingsError::NoMetadata { last_path });
                }
                // Ignore an invalid line: the file is replaced as a whole, and a manual edit must not keep the broker from starting.
                _ => {}
            }
        }
    }
    Ok(())
}

/// Writes the list of siblings into each dir. Call this once the metadata log exists.
///
/// # Errors
/// [`SiblingsError::Io`].
pub fn note_siblings<D: Disk>(
    dirs: &[&LogDir<D>],
    metadata_log_dir: &Path,
) -> Result<(), SiblingsError> {
    let lines = present(dirs).into_iter().map(|(id, path)| format!("{id} {path}\n"));
    let metadata = format!("{METADATA} {}\n", metadata_log_dir.display());
    let now: String = lines.chain([metadata]).collect();
    for dir in dirs {
        if read(dir)? != now {
            replace(dir.disk(), dir.path(), SIBLINGS_FILE_NAME, now.as_bytes())
                .map_err(failed(dir, "write"))?;
        }
    }
    Ok(())
}

fn present<D: Disk>(dirs: &[&LogDir<D>]) -> BTreeMap<DirectoryId, String> {
    let known =
        |dir: &&LogDir<D>| Some((dir.identity().directory_id?, dir.path().display().to_string()));
    dirs.iter().filter_map(known).collect()
}

/// Reads the file's text, which is empty if the file does not exist.
fn read<D: Disk>(dir: &LogDir<D>) -> Result<String, SiblingsError> {
    let bytes = read_if_exists(dir.disk(), &dir.path().join(SIBLINGS_FILE_NAME));
    let bytes = bytes.map_err(failed(dir, "read"))?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn failed<D: Disk>(
    dir: &LogDir<D>,
    doing: &'static str,
) -> impl FnOnce(io::Error) -> SiblingsError {
    let path = dir.path().to_owned();
    move |error| SiblingsError::Io { path, doing, error }
}
