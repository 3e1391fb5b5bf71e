//! The sources of a configuration: a file, the environment and the command line.

use std::path::{Path, PathBuf};

use super::images;
use super::problem::{ConfigError, Problem};

/// The sources of a broker's static configuration.
#[derive(Clone, Debug, Default)]
pub struct Sources {
    /// The path and content of the file.
    pub file: Option<(PathBuf, Vec<u8>)>,
    /// The environment, in which `KAFKA_*` and `SAPWOOD_*` variables set keys. Configuration
    /// providers may read the others.
    pub environment: Vec<(String, String)>,
    /// `key=value` pairs from the command line. The last one for a key is used.
    pub overrides: Vec<String>,
    /// True if unknown keys are only warnings.
    pub lenient: bool,
    /// The directory for logs if no key sets one.
    pub data_directory: PathBuf,
}

impl Sources {
    /// Returns the sources of this process: its environment, and the file if there is one.
    pub fn of_process(
        file: Option<&Path>,
        overrides: Vec<String>,
        lenient: bool,
    ) -> Result<Self, ConfigError> {
        let environment: Vec<(String, String)> = std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
            .collect();
        let data_directory = data_directory(&environment);
        let file = file.map(read_file).transpose()?;
        Ok(Self { file, environment, overrides, lenient, data_directory })
    }

    /// Returns whether the process runs in one of Sapwood's container images.
    pub fn is_in_image(&self) -> bool {
        images::root(&self.environment).is_some()
    }

    /// Returns the file, unless it is empty, as the placeholders in an image are.
    pub(crate) fn own_file(&self) -> Option<&(PathBuf, Vec<u8>)> {
        self.file.as_ref().filter(|(_, bytes)| !bytes.is_empty())
    }
}

pub(crate) fn read_file(path: &Path) -> Result<(PathBuf, Vec<u8>), ConfigError> {
    let bytes = std::fs::read(path).map_err(|error| ConfigError {
        problems: vec![Problem::error(
            format!("the configuration {} cannot be read", path.display()),
            error.to_string(),
            "Use a file that exists and that this user can read",
        )],
    })?;
    Ok((path.to_path_buf(), bytes))
}

/// Returns the directory for logs if no key sets one: in the user's data directory, or
/// `/var/lib/sapwood` if the user has none.
pub fn data_directory(environment: &[(String, String)]) -> PathBuf {
    let variable = |name: &str| {
        let found = environment.iter().find(|(key, value)| key == name && !value.is_empty());
        found.map(|(_, value)| PathBuf::from(value))
    };
    let home = variable("HOME").filter(|home| home != Path::new("/"));
    let user = variable("XDG_DATA_HOME")
        .filter(|path| path.is_absolute())
        .or_else(|| home.map(|home| home.join(".local/share")));
    user.map_or_else(|| PathBuf::from("/var/lib/sapwood"), |path| path.join("sapwood"))
}
