//! The banner of `sapwood dev`: the text that it prints once it serves, with commands to try.
//!
//! Every suggested command succeeds however often it is repeated, because the data outlives the
//! broker.

use std::fmt::{self, Display};
use std::io::{self, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use cli::BrokerArgs;
use serde_json::{Value, json};

use super::demo::LOGS;
use super::dev::{BannerFormat, DevOptions};

/// The content of the banner.
pub(super) struct Banner<'a> {
    pub(super) options: &'a DevOptions,
    /// The address of the first broker.
    pub(super) address: String,
    pub(super) console: Option<SocketAddr>,
    /// The address of the schema registry.
    pub(super) registry: Option<SocketAddr>,
    pub(super) dir: &'a Path,
    /// The address and the process id of each broker of a cluster; empty for a single broker.
    pub(super) members: Vec<(String, u32)>,
}

impl Display for Banner<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write_facts(f)?;
        writeln!(f, "\nTry, in another terminal:")?;
        if let Some(dir) = dir_missing_from_path() {
            let dir = dir.display().to_string().replace('\'', r"'\''");
            writeln!(f, "  export PATH='{dir}':\"$PATH\"")?;
        }
        self.write_commands(f)?;
        writeln!(f, "\nCtrl-C stops Sapwood.")
    }
}

impl Banner<'_> {
    /// Writes the banner to standard output. Fails if its reader has gone.
    pub(super) fn print(&self) -> io::Result<()> {
        let written = match self.options.output {
            BannerFormat::Text => write!(io::stdout(), "{self}"),
            BannerFormat::Json => writeln!(io::stdout(), "{}", self.to_json()),
        };
        written.map_err(|error| io::Error::other(format!("cannot print the addresses: {error}")))
    }

    /// Returns the fields that docs/guides/test-suites.md describes.
    fn to_json(&self) -> Value {
        let single = [(self.address.clone(), std::process::id())];
        let members = if self.members.is_empty() { single.as_slice() } else { &self.members };
        let mut addresses = Vec::new();
        let mut brokers = Vec::new();
        for (address, pid) in members {
            addresses.push(address.as_str());
            brokers.push(json!({"address": address, "pid": pid}));
        }
        json!({
            "bootstrap_servers": addresses.join(","),
            "schema_registry_url": self.registry.map(|address| format!("http://{address}")),
            "console_url": self.console.map(|address| format!("http://{address}")),
            "data_dir": self.dir.display().to_string(),
            "brokers": brokers,
        })
    }

    fn write_facts(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let version = env!("CARGO_PKG_VERSION");
        writeln!(f, "sapwood {version} serves Kafka clients on {}", self.address)?;
        writeln!(f, "data     {}", self.dir.display())?;
        if let Some(console) = self.console {
            writeln!(f, "console  http://{console}/")?;
            if self.options.demo {
                writeln!(f, "logs     http://{console}/topics/{LOGS}/records")?;
            }
        }
        if let Some(registry) = self.registry {
            writeln!(f, "schemas  http://{registry}")?;
        }
        for (id, (address, pid)) in (1..).zip(&self.members) {
            writeln!(f, "broker {id} {address}  process {pid}")?;
        }
        if self.options.no_auto_create {
            writeln!(f, "Unknown topics are refused (--no-auto-create).")
        } else {
            writeln!(f, "Topics are created on first use (--no-auto-create disables this).")
        }
    }

    fn write_commands(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let brokers = brokers_flag(&self.address, BrokerArgs::selects_default());
        let topic = if self.options.demo { LOGS } else { "hello" };
        if self.options.demo {
            writeln!(f, "  sapwood topic consume {topic} -o -2 -e{brokers}")?;
            writeln!(f, "  sapwood group lag{brokers}")?;
        } else {
            writeln!(f, "  sapwood topic create {topic} -p 3 --if-not-exists{brokers}")?;
            writeln!(f, "  echo 'hello, log' | sapwood topic produce {topic}{brokers}")?;
            writeln!(f, "  sapwood topic consume {topic} -o start -e{brokers}")?;
        }
        writeln!(f, "  sapwood top{brokers}")?;
        writeln!(f, "  sapwood bench{brokers}")?;
        if let Some((_, pid)) = self.members.last() {
            writeln!(f, "Kill a broker, and see what happens. It restarts after ten seconds.")?;
            writeln!(f, "  kill -9 {pid}")?;
            writeln!(f, "  sapwood topic describe {topic}{brokers}")?;
        }
        Ok(())
    }
}

/// Returns the flag that suggested commands need in order to reach this address. Without it, they
/// could run on a profile's cluster.
fn brokers_flag(address: &str, selects_default: bool) -> String {
    if selects_default && address.ends_with(":9092") {
        String::new()
    } else {
        format!(" -b {address}")
    }
}

/// Returns the directory of this program if a shell would not find `sapwood`, as after `cargo run`.
fn dir_missing_from_path() -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    if std::env::split_paths(&path).any(|dir| dir.join("sapwood").is_file()) {
        return None;
    }
    std::env::current_exe().ok()?.parent().map(Path::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_name_the_broker_unless_it_is_the_default() {
        assert_eq!(brokers_flag("localhost:9092", true), "");
        assert_eq!(brokers_flag("localhost:9092", false), " -b localhost:9092");
        assert_eq!(brokers_flag("localhost:19092", true), " -b localhost:19092");
    }
}
