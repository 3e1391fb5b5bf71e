//! Reads the kernel's files that describe a machine.

use std::path::Path;

/// Returns the first value with this name in a file such as `/proc/cpuinfo` or `/proc/meminfo`.
pub(super) fn value(file: &str, name: &str) -> Option<String> {
    let text = std::fs::read_to_string(file).ok()?;
    let line = text.lines().find(|line| line.starts_with(name))?;
    Some(line.split_once(':')?.1.trim().to_owned())
}

/// Returns the whole file, without whitespace at either end.
pub(super) fn read_trimmed(file: &str) -> Option<String> {
    std::fs::read_to_string(file).ok().map(|text| text.trim().to_owned())
}

/// Returns the type and the options of the file system that holds a path, given the mounts of a
/// process.
pub(super) fn file_system(mounts: &str, path: &Path) -> Option<String> {
    let lines = mounts.lines().filter_map(|line| {
        let mut fields = line.split(' ');
        let _ = fields.next()?;
        let at = fields.next()?;
        let kind = fields.next()?;
        let options = fields.next()?;
        path.starts_with(at).then(|| (at.len(), format!("{kind} ({options})")))
    });
    // A later mount at the same place hides an earlier one.
    lines.max_by_key(|(length, _)| *length).map(|(_, description)| description)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_innermost_mount_is_used() {
        let mounts = "/dev/a / ext4 rw,relatime 0 0\ntmpfs /data tmpfs rw 0 0\n/dev/b /data xfs rw,noatime 0 0\n";
        let at = |path: &str| file_system(mounts, Path::new(path));
        assert_eq!(at("/data/kafka").as_deref(), Some("xfs (rw,noatime)"));
        assert_eq!(at("/database").as_deref(), Some("ext4 (rw,relatime)"));
    }
}
