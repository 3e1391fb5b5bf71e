//! collectd with its plugin for Kafka, from Debian.

use std::fs;
use std::path::Path;

use anyhow::Result;

use super::debian::Root;
use crate::process::Child;

const PACKAGES: [&str; 5] = ["collectd-core", "libcap2", "librdkafka1", "libsasl2-2", "libyajl2"];

/// Starts a separate collectd that keeps its files in `dir`, and reads its values every second.
/// `plugins` is the part of its configuration that loads and configures plugins.
pub fn start(dir: &Path, plugins: &str) -> Result<Child> {
    let root = Root::unpacked("collectd", &PACKAGES)?;
    let config = format!(
        "BaseDir \"{}\"\nPluginDir \"{}\"\nTypesDB \"{}\"\nFQDNLookup false\nInterval 1\n{plugins}",
        dir.display(),
        root.path("usr/lib/collectd").display(),
        root.path("usr/share/collectd/types.db").display(),
    );
    let file = dir.join("collectd.conf");
    fs::write(&file, config)?;
    let mut command = root.command("usr/sbin/collectd");
    command.arg("-f").arg("-C").arg(file);
    Child::start("collectd", &mut command, &dir.join("collectd.log"))
}
