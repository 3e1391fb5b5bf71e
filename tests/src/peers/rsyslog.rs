//! rsyslog with its modules for Kafka, from Debian.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use super::debian::Root;
use crate::examples::page;
use crate::process::Child;

const PACKAGES: [&str; 7] = [
    "rsyslog",
    "rsyslog-kafka",
    "libestr0",
    "libfastjson4",
    "liblognorm5",
    "librdkafka1",
    "libsasl2-2",
];

/// The directories in the documented configurations. A directory precedes its parent.
const DOCUMENTED_DIRS: [&str; 3] = ["/var/log/apache2/", "/var/spool/rsyslog/", "/var/log/"];

/// Starts an rsyslogd that ships the file `access.log` in `dir` to the topic `apache_logs`, which
/// must have three partitions.
pub fn ship(dir: &Path, bootstrap: &str) -> Result<Child> {
    start("ship", "docs/guides/search-engine.md", dir, bootstrap)
}

/// Starts an rsyslogd that copies the topic `apache_logs` to the file `from-kafka.log` in `dir`.
pub fn read(dir: &Path, bootstrap: &str) -> Result<Child> {
    start("read", "docs/clients/log-shippers.md", dir, bootstrap)
}

/// Starts a separate rsyslogd with the configuration on a page of the documentation. All its files
/// are in `dir`, so the machine's own logging is not affected.
fn start(name: &str, page_path: &str, dir: &Path, bootstrap: &str) -> Result<Child> {
    let examples = page(Path::new(page_path))?;
    let example = examples.iter().find(|example| example.language == "rsyslog");
    let example = example.with_context(|| format!("{page_path} does not configure rsyslog"))?;
    let mut config = example.text.replace("localhost:9092", bootstrap);
    for documented in DOCUMENTED_DIRS {
        config = config.replace(documented, &format!("{}/", dir.display()));
    }
    let file = dir.join(format!("{name}.conf"));
    fs::write(&file, format!("global(workDirectory=\"{}\")\n{config}", dir.display()))?;

    let root = Root::unpacked("rsyslog", &PACKAGES)?;
    let modules = root.path(&format!("usr/lib/{}-linux-gnu/rsyslog", std::env::consts::ARCH));
    let mut command = root.command("usr/sbin/rsyslogd");
    command.args(["-n", "-i"]).arg(dir.join(format!("{name}.pid"))).arg("-f").arg(&file);
    command.arg("-M").arg(modules);
    Child::start("rsyslogd", &mut command, &dir.join(format!("{name}.log")))
}
