//! Values that are loaded from files, mainly certificates, and reloaded when the files are replaced
//! while the broker runs.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use tokio::time::Instant;
use tracing::{info, warn};

use super::expiry::Expiry;
use super::tls_error::TlsError;

/// The interval at which the files are checked for changes.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The modification time and the size of a file, which tell whether it was replaced.
type FileStamp = (SystemTime, u64);

/// The value loaded from the files, with the certificate's expiry if expiry warnings should be
/// logged.
pub(super) type Loaded<T> = Result<(T, Option<Expiry>), TlsError>;

/// The current value. Existing connections keep the value that they started with.
pub(super) struct Reloaded<T> {
    files: Vec<PathBuf>,
    load: Box<dyn Fn() -> Loaded<T> + Send + Sync>,
    current: Mutex<Current<T>>,
}

struct Current<T> {
    value: T,
    expiry: Option<Expiry>,
    stamps: Vec<Option<FileStamp>>,
    checked_at: Instant,
}

impl<T: Clone> Reloaded<T> {
    pub(super) fn new(
        files: Vec<PathBuf>,
        load: impl Fn() -> Loaded<T> + Send + Sync + 'static,
    ) -> Result<Self, TlsError> {
        let stamps = stamps(&files);
        let (value, mut expiry) = load()?;
        if let Some(expiry) = &mut expiry {
            expiry.warn_if_due();
        }
        let current = Current { value, expiry, stamps, checked_at: Instant::now() };
        Ok(Self { files, load: Box::new(load), current: Mutex::new(current) })
    }

    /// Returns the certificate's expiry time, as a duration since the Unix epoch.
    pub(super) fn expires_at(&self) -> Option<Duration> {
        self.current.lock().expiry.as_ref().map(|expiry| expiry.expires_at)
    }

    /// Returns the value from the current files, or the previous value if the current files are
    /// unusable.
    pub(super) fn get(&self) -> T {
        let mut current = self.current.lock();
        if current.checked_at.elapsed() >= CHECK_INTERVAL {
            current.checked_at = Instant::now();
            let stamps = stamps(&self.files);
            if stamps != current.stamps {
                current.stamps = stamps;
                self.reload(&mut current);
            }
            if let Some(expiry) = &mut current.expiry {
                expiry.warn_if_due();
            }
        }
        current.value.clone()
    }

    fn reload(&self, current: &mut Current<T>) {
        match (self.load)() {
            Ok((value, expiry)) => {
                current.value = value;
                current.expiry = expiry;
                info!("reloaded the certificates; new connections use them");
            }
            Err(error) => {
                warn!(%error, "cannot use the changed certificates; keeping the previous ones");
            }
        }
    }
}

fn stamps(files: &[PathBuf]) -> Vec<Option<FileStamp>> {
    let stamp = |path: &PathBuf| {
        let metadata = fs::metadata(path).ok()?;
        Some((metadata.modified().ok()?, metadata.len()))
    };
    files.iter().map(stamp).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn changed_files_are_used_if_they_are_valid() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let path = file.path().to_owned();
        let write = |text: &str| fs::write(&path, text).expect("it is written");
        write("one");
        let read = path.clone();
        let reloaded = Reloaded::new(vec![path.clone()], move || {
            let text = fs::read_to_string(&read).expect("it is read");
            if text.is_empty() { Err(TlsError::NoCertificate) } else { Ok((text, None)) }
        });
        let reloaded = reloaded.expect("it can be used");
        for (written, got) in [("another", "another"), ("", "another"), ("a third", "a third")] {
            write(written);
            tokio::time::advance(CHECK_INTERVAL).await;
            assert_eq!(reloaded.get(), got);
        }
    }
}
