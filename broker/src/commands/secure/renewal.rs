//! The renewal of a cluster's certificates, and the replacement of its authority.
//!
//! Brokers reload their files, so nothing restarts. A replacement takes three steps, and the files
//! of each step work with those of the adjacent steps, so they can reach the machines in any
//! order:
//!
//! | after the step | `ca.pem` trusts | the brokers' certificates are from | the new key is |
//! |---|---|---|---|
//! | `add` | both authorities | the old one | `ca-next.key` |
//! | `switch` | both authorities | the new one | `ca.key` |
//! | `retire` | the new one | the new one | `ca.key` |
//!
//! A step that was interrupted can be repeated. None of them needs the old key, which may be lost.

use std::fs;

use cli::Failure;

use super::authority::{Authority, is_ours};
use super::files::{Files, Readers};
use super::{MONITORING, instructions};

/// The key of an authority that is trusted already, but has not signed anything yet.
const NEXT_KEY: &str = "ca-next.key";

/// A step of replacing the authority.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(super) enum Step {
    /// Create a new authority, and add it to ca.pem
    Add,
    /// Give every broker a certificate from the new authority
    Switch,
    /// Remove the old authority from ca.pem
    Retire,
}

/// Replaces the key and the certificate of these hosts, or of all if there are none. Returns the
/// instructions.
pub(super) fn renew(files: &Files, chosen: &[String]) -> Result<String, Failure> {
    let all = hosts(files)?;
    if let Some(host) = chosen.iter().find(|host| !all.contains(host)) {
        let what = format!("{} has no broker {host}", files.dir.display());
        return Err(Failure::missing(what).advise(format!("choose among {}", all.join(", "))));
    }
    let hosts = if chosen.is_empty() { &all } else { chosen };
    let (authority, trusted) = trusted_authority(files, "ca.key")?;
    sign(files, &authority, hosts)?;
    Ok(instructions::for_renewal(&files.dir, hosts, authority.expiry_in(&trusted)))
}

/// Takes one step of replacing the authority. Returns the instructions.
pub(super) fn replace_authority(files: &Files, step: Step) -> Result<String, Failure> {
    let hosts = hosts(files)?;
    let has_next = files.dir.join(NEXT_KEY).exists();
    match (step, has_next) {
        (Step::Add, _) => add(files, has_next)?,
        (Step::Switch, true) => switch(files, &hosts)?,
        (Step::Switch, false) => {
            return Err(Failure::failed("there is no new authority to switch to").advise(
                "begin with --replace-authority add, or end with --replace-authority retire",
            ));
        }
        (Step::Retire, true) => {
            return Err(Failure::failed(
                "the brokers' certificates are still from the old authority",
            )
            .advise("run --replace-authority switch first"));
        }
        (Step::Retire, false) => retire(files)?,
    }
    Ok(instructions::after_step(&files.dir, step, &hosts))
}

fn add(files: &Files, has_next: bool) -> Result<(), Failure> {
    let trusted = files.read("ca.pem")?;
    if !has_next {
        let authority = Authority::new(None)
            .map_err(|error| Failure::other("create a certificate authority", &error))?;
        files.replace(NEXT_KEY, &authority.key(), Readers::Owner)?;
    }
    let next = files.authority(NEXT_KEY)?;
    if next.is_in(&trusted) {
        trust(files, &trusted)
    } else {
        trust(files, &format!("{}\n{}", trusted.trim_end(), next.certificate()))
    }
}

fn switch(files: &Files, hosts: &[String]) -> Result<(), Failure> {
    let (next, _) = trusted_authority(files, NEXT_KEY)?;
    sign(files, &next, hosts)?;
    fs::rename(files.dir.join(NEXT_KEY), files.dir.join("ca.key"))
        .map_err(|error| Failure::other("replace ca.key", &error))
}

fn retire(files: &Files) -> Result<(), Failure> {
    let (authority, trusted) = trusted_authority(files, "ca.key")?;
    trust(files, &authority.without_predecessors(&trusted))
}

/// Returns the authority with this key file, and the text of `ca.pem`. Fails if clients would
/// reject its certificates.
fn trusted_authority(files: &Files, key: &str) -> Result<(Authority, String), Failure> {
    let authority = files.authority(key)?;
    let trusted = files.read("ca.pem")?;
    if !authority.is_in(&trusted) {
        return Err(Failure::failed(format!("ca.pem does not trust the authority of {key}"))
            .advise("restore both files, or create a new authority with --replace-authority add"));
    }
    Ok((authority, trusted))
}

fn sign(files: &Files, authority: &Authority, hosts: &[String]) -> Result<(), Failure> {
    hosts.iter().try_for_each(|host| check_issuer(files, &format!("{host}.pem")))?;
    for host in hosts {
        let failed = |error| Failure::other(&format!("create a certificate for {host}"), &error);
        let identity = authority.sign(host).map_err(failed)?;
        files.replace(&format!("{host}.pem"), &identity, Readers::Brokers)?;
    }
    Ok(())
}

/// Fails if this file exists, and the operator has obtained it elsewhere. Its key may have no other
/// copy.
fn check_issuer(files: &Files, name: &str) -> Result<(), Failure> {
    if files.dir.join(name).symlink_metadata().is_err() || is_ours(&files.read(name)?) {
        return Ok(());
    }
    Err(Failure::failed(format!("{name} has no certificate from this command's authority"))
        .because("its key and its names would be lost, so no file was changed")
        .advise("move the file away to get a new one, or renew only others with --renew --host"))
}

/// Replaces `ca.pem`, and the copy that Prometheus uses.
fn trust(files: &Files, certificates: &str) -> Result<(), Failure> {
    files.replace("ca.pem", certificates, Readers::Everyone)?;
    if files.dir.join(MONITORING).is_dir() {
        files.replace(&format!("{MONITORING}/ca.pem"), certificates, Readers::Everyone)?;
    }
    Ok(())
}

/// Returns the hosts of the brokers, in order: each `HOST.properties` of a node whose certificate
/// is `HOST.pem`.
fn hosts(files: &Files) -> Result<Vec<String>, Failure> {
    let nodes = files.properties().into_iter().filter(|file| file.get("node.id").is_some());
    let hosts = nodes.filter_map(|node| {
        let host = node.get("ssl.keystore.location")?.rsplit('/').next()?.strip_suffix(".pem")?;
        files.dir.join(format!("{host}.properties")).exists().then(|| host.to_owned())
    });
    let mut hosts = Vec::from_iter(hosts);
    hosts.sort();
    hosts.dedup();
    if hosts.is_empty() {
        return Err(Failure::missing(format!("{} has no files of brokers", files.dir.display()))
            .advise("name the directory that `sapwood server secure` has created"));
    }
    Ok(hosts)
}
