//! The object store at `remote.store.url`: a bucket of a cloud, or a directory.
//!
//! Only this crate uses the library `object_store`. The binary passes the store to the server,
//! which knows only the trait [`Store`].

mod cloud;
mod directory;
mod failure;
mod location;

use std::sync::Arc;

use config::BrokerConfig;
use platform::Store;

use self::cloud::{Cloud, Detached};
use self::directory::DirectoryStore;
use self::location::Location;

/// Returns the store at `remote.store.url`, if that is set.
///
/// This checks the settings, but does not contact the store: a broker must start while it is
/// unavailable.
pub fn open(config: &BrokerConfig) -> Result<Option<Arc<dyn Store>>, OpenError> {
    let remote = &config.remote;
    let Some(url) = &remote.store_url else { return Ok(None) };
    let store: Arc<dyn Store> = match url.parse::<Location>()? {
        Location::Bucket(bucket) => {
            Arc::new(Detached::new(Arc::new(Cloud::open(bucket, config)?))?)
        }
        Location::Directory(_) if remote.store_encryption.is_some() => {
            return Err(OpenError::new(
                "remote.store.encryption does not apply to a directory: remove the key, and encrypt \
                 the file system instead",
            ));
        }
        Location::Directory(root) => Arc::new(DirectoryStore::new(root, remote.store_read_only)),
    };
    Ok(Some(store))
}

/// An error in the settings of the store. Its message names the key, but never a credential.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct OpenError(String);

impl OpenError {
    fn new(message: impl Into<String>) -> Self {
        Self(message.into())
    }
}
