//! `sapwood cluster cordon` and `uncordon`: stop the placement of new replicas on a broker or some
//! of its log directories, and allow it again (KIP-1066).

use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use clap::Args;
use client::Error;
use client::admin::{Admin, ConfigChange, ConfigSource, LogDir, Resource};
use protocol::cordon::{ALL, KEY};
use protocol::ids::NodeId;

use super::registered;
use crate::brokers::BrokerArgs;
use crate::commands::placement;
use crate::failure::Failure;
use crate::output::Cell;

/// The pause between checks that the broker has applied a change.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// The maximum time to wait for the broker to apply a change. The change is stored in any case.
const APPLY_WAIT_MAX: Duration = Duration::from_secs(5);

/// The maximum time that a list of brokers waits for the cordon of one of them.
const STATE_WAIT_MAX: Duration = Duration::from_secs(2);

/// The arguments of both commands.
#[derive(Debug, Args)]
pub struct Cordon {
    /// Id of the broker
    #[arg(value_name = "BROKER")]
    broker: i32,
    /// Only this log directory; may be repeated
    #[arg(long = "log-dir", value_name = "PATH")]
    log_dirs: Vec<String>,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Cordon {
    pub(super) async fn run(
        self,
        cordons: bool,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let id = NodeId(self.broker);
        let is_up = registered(&admin, id).await?;
        let (value, what) = if self.log_dirs.is_empty() {
            (if cordons { ALL } else { "" }.to_owned(), format!("broker {id}"))
        } else {
            let what = format!("{} on broker {id}", self.log_dirs.join(", "));
            (changed_list(&admin, id, &self.log_dirs, cordons).await?, what)
        };
        set(&admin, id, &value, is_up).await?;
        if cordons {
            writeln!(
                out,
                "cordoned {what}; existing replicas stay, and no new ones are placed there"
            )?
        } else {
            writeln!(out, "uncordoned {what}")?
        }
        Ok(())
    }
}

/// Returns a broker's list of cordoned directories, with the named ones added or removed.
pub(super) async fn changed_list(
    admin: &Admin,
    id: NodeId,
    log_dirs: &[String],
    cordons: bool,
) -> Result<String, Failure> {
    let dirs = admin.log_dirs_with(id, &[]).await?;
    let is_same = |one: &str, other: &str| Path::new(one) == Path::new(other);
    for named in log_dirs {
        if !dirs.iter().any(|(path, _)| is_same(path, named)) {
            let paths: Vec<&str> = dirs.iter().map(|(path, _)| path.as_str()).collect();
            return Err(Failure::missing(format!("broker {id} has no log directory {named}"))
                .because(format!("its log directories: {}", paths.join(", "))));
        }
    }
    let before = placement::settings(admin, id).await?.remove(KEY).unwrap_or_default();
    let is_cordoned = |path: &&str| {
        if log_dirs.iter().any(|named| is_same(path, named)) {
            cordons
        } else {
            covers(&before, path)
        }
    };
    Ok(dirs.iter().map(|(path, _)| path.as_str()).filter(is_cordoned).collect::<Vec<_>>().join(","))
}

/// Sets a broker's `cordoned.log.dirs`. If the broker is up, waits briefly until it has applied the
/// value, for the next command to see.
pub(super) async fn set(admin: &Admin, id: NodeId, value: &str, is_up: bool) -> Result<(), Error> {
    let resource = Resource::Broker(Some(id));
    let change = if value.is_empty() && !(is_up && is_in_file(admin, &resource).await?) {
        ConfigChange::Delete
    } else {
        ConfigChange::Set(value.into())
    };
    admin.alter_configs(&resource, &[(KEY.into(), change)], false).await?;
    let is_outdated = |(path, dir): &(String, Result<LogDir, Error>)| {
        dir.as_ref().is_ok_and(|dir| dir.is_cordoned != covers(value, path))
    };
    let applied = async {
        while admin.log_dirs_with(id, &[]).await.is_ok_and(|dirs| dirs.iter().any(is_outdated)) {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    };
    if is_up {
        let _ = tokio::time::timeout(APPLY_WAIT_MAX, applied).await;
    }
    Ok(())
}

/// Returns whether a value of `cordoned.log.dirs` cordons a directory.
fn covers(value: &str, path: &str) -> bool {
    value.split(',').map(str::trim).any(|one| one == ALL || Path::new(one) == Path::new(path))
}

/// Returns whether the broker's configuration file has a cordon, which deleting the dynamic value
/// would not lift.
async fn is_in_file(admin: &Admin, broker: &Resource) -> Result<bool, Error> {
    let entries = admin.describe_configs_with_synonyms(broker).await?;
    let mut values = entries.into_iter().filter(|one| one.name == KEY).flat_map(|one| one.synonyms);
    Ok(values.any(|one| one.source == ConfigSource::Static))
}

/// Returns, for each broker that responds, whether it is cordoned: wholly, partly or not at all.
pub(super) async fn states(
    admin: &Admin,
    live: impl Iterator<Item = NodeId>,
) -> BTreeMap<NodeId, Cell> {
    let state = async |id| {
        let dirs =
            tokio::time::timeout(STATE_WAIT_MAX, admin.log_dirs_with(id, &[])).await.ok()?.ok()?;
        let dirs: Vec<LogDir> = dirs.into_iter().filter_map(|(_, dir)| dir.ok()).collect();
        let cell = match dirs.iter().filter(|dir| dir.is_cordoned).count() {
            0 => false.into(),
            count if count == dirs.len() => true.into(),
            _ => Cell::shown(false, "partly"),
        };
        Some((id, cell))
    };
    futures::future::join_all(live.map(state)).await.into_iter().flatten().collect()
}
