//! The rules for the keys of the object store, and for those of tiered topics (KIP-405, KIP-950).

use protocol::ids::TopicName;

use super::definitions::Remote;
use super::problem::Problem;
use super::reader::Reader;
use super::topic::TopicConfig;

/// Kafka's key that enables remote storage.
pub(crate) const SYSTEM_ENABLE: &str = "remote.log.storage.system.enable";

/// The value of a local retention that stands for the topic's retention.
const AS_RETENTION: i64 = -2;

impl Remote {
    /// Reports the problems with the store's keys. They omit the addresses, because a wrong one may
    /// contain a credential.
    pub(crate) fn check(&self, reader: &mut Reader<'_>) {
        if self.system_enable && self.store_url.is_none() {
            reader.report(missing_store());
        }
        if let Some(Err(reason)) = self.store_url.as_deref().map(check_url) {
            let remedy = "Write s3://bucket/prefix, gs://bucket/prefix, az://container/prefix or file:///path";
            reader.report(Problem::error("remote.store.url", reason, remedy));
        }
        if let Some(Err(reason)) = self.store_endpoint.as_deref().map(check_endpoint) {
            let remedy = "Write https://host or http://host, with a port if necessary";
            reader.report(Problem::error("remote.store.endpoint", reason, remedy));
        }
    }
}

/// Returns the problem with a configuration that enables remote storage, but names no store.
pub(crate) fn missing_store() -> Problem {
    Problem::error(
        format!("{SYSTEM_ENABLE}=true"),
        "remote.store.url is not set",
        "Set it to the object store, such as s3://bucket/prefix, or remove this key",
    )
}

fn check_url(url: &str) -> Result<(), &'static str> {
    match split_url(url)? {
        ("file", "", path) if !path.is_empty() => Ok(()),
        ("file", ..) => Err("a directory needs an absolute path"),
        ("s3" | "gs" | "az", "", _) => Err("it names no bucket"),
        ("s3" | "gs" | "az", bucket, _) if bucket.contains(':') => {
            Err("it names a server, which belongs in remote.store.endpoint")
        }
        ("s3" | "gs" | "az", ..) => Ok(()),
        _ => Err("its scheme is unknown"),
    }
}

fn check_endpoint(url: &str) -> Result<(), &'static str> {
    match split_url(url)? {
        ("http" | "https", "", _) => Err("it names no host"),
        ("http" | "https", ..) => Ok(()),
        _ => Err("its scheme is unknown"),
    }
}

/// Returns the scheme, the host and the path. DescribeConfigs shows a URL, so it must have no place
/// for a credential.
fn split_url(url: &str) -> Result<(&str, &str, &str), &'static str> {
    let (scheme, rest) = url.split_once("://").ok_or("it is not a URL")?;
    let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
    if host.contains('@') || rest.contains(['?', '#']) {
        return Err(
            "it has a user, a query or a fragment; credentials belong in remote.store.secret.key",
        );
    }
    Ok((scheme, host, path))
}

/// Checks that a topic may be tiered, if it is. The error names the key and the remedy.
pub(crate) fn check_topic(name: &str, topic: &TopicConfig, remote: &Remote) -> Result<(), String> {
    if !topic.remote_storage_enable {
        return Ok(());
    }
    let refuse = |reason: &str| Err(format!("remote.storage.enable=true {reason}"));
    if TopicName::new(name).is_ok_and(|name| name.is_internal()) {
        return refuse("is not possible for an internal topic; remove it");
    }
    if remote.store_url.is_none() {
        return refuse(
            "needs an object store; set remote.store.url on all nodes, including controllers",
        );
    }
    if topic.cleanup_policy.compact || !topic.cleanup_policy.delete {
        return refuse("needs cleanup.policy=delete; set that policy, or do not tier the topic");
    }
    if !topic.remote_backup_enable {
        return refuse("contradicts remote.backup.enable=false; remove one of them");
    }
    let is_uploaded = !topic.remote_log_copy_disable;
    check_local_retention("ms", topic.local_retention_ms, topic.retention_ms, is_uploaded)?;
    check_local_retention("bytes", topic.local_retention_bytes, topic.retention_bytes, is_uploaded)
}

fn check_local_retention(
    unit: &str,
    local: i64,
    total: i64,
    is_uploaded: bool,
) -> Result<(), String> {
    if local == AS_RETENTION || local == total {
        return Ok(());
    }
    let local_key = format!("local.retention.{unit}");
    let total_key = format!("retention.{unit}");
    if total >= 0 && !(0..total).contains(&local) {
        return Err(format!(
            "{local_key}={local} keeps more than {total_key}={total}; lower it, or set it to -2 to use {total_key}"
        ));
    }
    if !is_uploaded {
        return Err(format!(
            "with remote.log.copy.disable=true, new records stay on the disks, so {local_key}={local} must equal \
             {total_key}={total}; set it to -2"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use crate::{Loaded, Sources, Target, TopicConfig, alter, load};

    fn loaded(settings: &str) -> Loaded {
        let overrides = settings.split_whitespace().map(String::from).collect();
        load(&Sources { overrides, ..Sources::default() })
    }

    /// Returns the reason why a tiered topic is refused; empty if it is not.
    fn refusal(broker: &str, name: &str, settings: &str) -> String {
        let pairs = settings.split_whitespace().filter_map(|setting| setting.split_once('='));
        let overrides: BTreeMap<&str, &str> =
            pairs.chain([("remote.storage.enable", "true")]).collect();
        let checked = alter::check_together(name, &overrides, loaded(broker).config());
        checked.err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[test]
    fn a_tiered_topic_has_kafkas_restrictions() {
        let store = "remote.store.url=s3://logs";
        for settings in [
            "local.retention.ms=1000 local.retention.bytes=1000",
            "retention.ms=-1 local.retention.ms=-1",
            "remote.log.copy.disable=true retention.ms=5 local.retention.ms=5",
        ] {
            assert_eq!(refusal(store, "t", settings), "", "{settings}");
        }
        for (settings, expected) in [
            ("cleanup.policy=compact,delete", "needs cleanup.policy=delete"),
            ("cleanup.policy=", "needs cleanup.policy=delete"),
            ("remote.backup.enable=false", "contradicts remote.backup.enable"),
            ("local.retention.ms=-1", "more than retention.ms=604800000"),
            ("retention.bytes=5 local.retention.bytes=6", "more than retention.bytes=5"),
            ("remote.log.copy.disable=true local.retention.ms=5", "must equal retention.ms"),
        ] {
            assert!(refusal(store, "t", settings).contains(expected), "{settings}");
        }
        assert!(refusal("", "t", "").contains("set remote.store.url"));
        assert!(refusal(store, "__consumer_offsets", "").contains("internal"));
        let compacting = format!("{store} log.cleanup.policy=compact");
        assert!(refusal(&compacting, "t", "").contains("needs cleanup.policy=delete"));
    }

    #[test]
    fn a_later_default_does_not_compact_a_tiered_topic() {
        let broker = loaded("remote.store.url=s3://logs log.cleanup.policy=compact");
        for (is_tiered, compacts) in [("true", false), ("false", true)] {
            let overrides = BTreeMap::from([("remote.storage.enable", is_tiered)]);
            let policy = TopicConfig::of(broker.config(), &overrides).cleanup_policy;
            assert_eq!((policy.compact, policy.delete), (compacts, !compacts));
        }
    }

    #[test]
    fn a_broker_starts_only_with_a_valid_url() {
        for url in ["s3://a", "s3://a/b/c/", "gs://a/b", "az://a/b", "file:///mnt/logs"] {
            let settings = format!("remote.store.url={url} remote.log.storage.system.enable=true");
            assert!(loaded(&settings).report.is_startable(), "{url}");
        }
        for url in ["a", "s3://", "s3://a:9000/b", "https://a/b", "file://logs", "file:///"] {
            assert!(!loaded(&format!("remote.store.url={url}")).report.is_startable(), "{url}");
        }
        assert!(!loaded("remote.store.endpoint=a:9000").report.is_startable());
        assert_eq!(loaded("remote.store.url=").config().remote.store_url, None);
    }

    #[test]
    fn the_credentials_of_the_store_are_neither_shown_nor_altered() {
        let secret = loaded("remote.store.secret.key=hunter2");
        assert!(!format!("{:?} {:?}", secret.report, secret.config()).contains("hunter2"));
        for url in ["s3://ada:hunter2@a", "az://a/b?sig=hunter2"] {
            let report = loaded(&format!("remote.store.url={url}")).report;
            assert!(!report.is_startable(), "{url}");
            assert!(!format!("{:?}", report.problems).contains("hunter2"));
        }
        let keys = crate::definitions::broker_definitions().keys();
        for key in keys.filter(|key| key.starts_with("remote.store.")) {
            assert!(alter::check(Target::Broker, key, "true").is_err(), "{key}");
        }
    }
}
