//! The place that `remote.store.url` names.

use std::path::PathBuf;
use std::str::FromStr;

use object_store::path::Path;

use crate::OpenError;

/// A parsed `remote.store.url`. Messages may show it: `config` refuses one with credentials.
#[derive(Debug)]
pub(crate) enum Location {
    Bucket(BucketUrl),
    Directory(PathBuf),
}

/// A bucket, and the prefix of all keys in it.
#[derive(Debug)]
pub(crate) struct BucketUrl {
    pub(crate) provider: Provider,
    pub(crate) name: String,
    pub(crate) prefix: Path,
    /// The URL for messages, without a final slash.
    pub(crate) text: String,
}

/// The API of a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Provider {
    S3,
    Google,
    Azure,
}

impl FromStr for Location {
    type Err = OpenError;

    fn from_str(url: &str) -> Result<Self, OpenError> {
        let invalid = |reason: &str| {
            OpenError::new(format!(
                "remote.store.url={url} is invalid: {reason}. Use s3://bucket/prefix, \
                 gs://bucket/prefix, az://container/prefix or file:///path"
            ))
        };
        if let Some(path) = url.strip_prefix("file://").filter(|path| path.starts_with('/')) {
            return Ok(Self::Directory(path.into()));
        }
        let (provider, rest) = match url.split_once("://") {
            Some(("s3", rest)) => (Provider::S3, rest),
            Some(("gs", rest)) => (Provider::Google, rest),
            Some(("az", rest)) => (Provider::Azure, rest),
            _ => return Err(invalid("it has no known scheme")),
        };
        let (name, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_');
        if !name.starts_with(char::is_alphanumeric) || !name.chars().all(is_allowed) {
            return Err(invalid("it does not begin with the name of a bucket"));
        }
        let prefix = Path::parse(prefix)
            .map_err(|_| invalid("a part of the prefix is empty, \".\" or \"..\""))?;
        let text = url.trim_end_matches('/').to_owned();
        Ok(Self::Bucket(BucketUrl { provider, name: name.to_owned(), prefix, text }))
    }
}
