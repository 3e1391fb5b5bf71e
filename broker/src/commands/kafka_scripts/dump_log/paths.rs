//! Handles paths and file errors in the same way as Kafka's tool.

use std::path::Path;

use cli::kafka_scripts::JavaException;

/// Returns the base offset in the name of a segment.
pub(super) fn base_offset(path: &Path) -> Result<i64, JavaException> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let digits = name.split('.').next().unwrap_or_default();
    digits.parse().map_err(|_| {
        let message = format!("For input string: \"{digits}\"");
        JavaException::new("java.lang.NumberFormatException", message)
    })
}

/// Returns the exception that Java throws for a file that cannot be read.
pub(super) fn cannot_read(path: &Path, error: &std::io::Error) -> JavaException {
    match error.kind() {
        std::io::ErrorKind::NotFound => {
            JavaException::new("java.nio.file.NoSuchFileException", path.display().to_string())
        }
        _ => JavaException::new("java.io.IOException", error.to_string()),
    }
}

/// Returns the absolute path as Java does, without resolving symbolic links or `..`.
pub(super) fn absolute(path: &Path) -> String {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned()).display().to_string()
}
