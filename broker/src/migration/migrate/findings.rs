//! Findings: the blockers of a migration, and the differences after it.

use std::collections::{BTreeMap, BTreeSet};

use cli::output::{counted, shortened};
use client::error::Kind;
use config::{Class, Layers, Severity, Target, TopicConfig, alter, describe};

use super::method::Method;
use super::source::Source;
use crate::migration::kraft::releases;
use crate::migration::remote_records::{UNREADABLE, enables_tiering};

/// The consequence of a finding, most serious first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Impact {
    /// The method cannot be used.
    Blocker,
    /// The operator must act before or during the migration.
    Action,
    /// The cluster did not provide the facts for a check.
    Unchecked,
    /// Something differs, but needs no action.
    Note,
}

impl Impact {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Blocker => "blocker",
            Self::Action => "action",
            Self::Unchecked => "unchecked",
            Self::Note => "note",
        }
    }
}

/// A blocker or a difference.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Finding {
    pub(super) impact: Impact,
    /// The setting, topics or feature concerned.
    pub(super) subject: String,
    pub(super) detail: String,
    /// The remedy, as an instruction.
    pub(super) advice: Option<String>,
}

impl Finding {
    fn new(impact: Impact, subject: impl Into<String>, detail: impl Into<String>) -> Self {
        Self { impact, subject: subject.into(), detail: detail.into(), advice: None }
    }

    fn advise(self, advice: impl Into<String>) -> Self {
        Self { advice: Some(advice.into()), ..self }
    }
}

/// Returns the findings for a method, most serious first.
pub(super) fn of(source: &Source, method: Method) -> Vec<Finding> {
    let mut findings = match method {
        Method::Adopt => adoption(source),
        Method::Link => [
            link(source),
            inherited_settings(source),
            coordinator_settings(source),
            share_groups(source),
        ]
        .concat(),
    };
    findings.extend(changed_defaults(source));
    findings.extend(old_formats(source, method));
    findings.extend(broker_settings(source));
    findings.extend(kerberos(source));
    findings.extend(schemas(source));
    findings.extend(topic_settings(source, method));
    findings.extend(source.unchecked.iter().map(|(subject, error)| {
        let finding = Finding::new(Impact::Unchecked, *subject, error.to_string());
        match error.kind() {
            Kind::Denied => finding.advise("Run the command as an administrator of the cluster"),
            _ => finding,
        }
    }));
    findings.sort_by_key(|finding| finding.impact);
    findings
}

fn schemas(source: &Source) -> Option<Finding> {
    let detail = "a schema registry uses this topic. It can keep running, or Sapwood's own can take over with the same ids";
    source.has_schemas().then(|| Finding::new(Impact::Note, "topic _schemas", detail))
}

fn adoption(source: &Source) -> Vec<Finding> {
    let blocker = |detail: &str| Finding::new(Impact::Blocker, "metadata", detail);
    let readable: Vec<i16> = releases::stable().iter().map(|(_, level, _)| *level).collect();
    let finding = match source.metadata_level() {
        _ if source.is_sapwood => blocker("the cluster already runs Sapwood")
            .advise("Use a link to move it to another cluster"),
        Some(level) if readable.contains(&level) => return Vec::new(),
        None if source.uses_zookeeper() => blocker("the cluster stores its metadata in ZooKeeper")
            .advise("Use a link, or first migrate to KRaft with Kafka 3.9"),
        Some(level) if Some(&level) > readable.last() => {
            blocker(&format!("metadata.version {level} is newer than this release of Sapwood"))
                .advise("Use a link, or a newer release of Sapwood")
        }
        _ => blocker("the cluster does not have the metadata of Apache Kafka 3.3 or later")
            .advise("Use a link"),
    };
    vec![finding]
}

fn link(source: &Source) -> Vec<Finding> {
    let mut findings = Vec::new();
    if source.release().is_none() {
        let detail = "the cluster is older than Kafka 2.1, and does not report leader epochs";
        findings.push(Finding::new(Impact::Blocker, "release", detail).advise("Upgrade Kafka"));
    }
    if let Some(users) = source.users.filter(|users| *users > 0) {
        let advice = if source.uses_zookeeper() {
            "Create them again with `sapwood user create`"
        } else {
            "Import them with `sapwood link users`, or create them again"
        };
        let detail = "no API reveals SCRAM credentials, so the link cannot copy them";
        findings.push(Finding::new(Impact::Action, counted(users, "user"), detail).advise(advice));
    }
    if let Some(tokens) = source.delegation_tokens.filter(|tokens| *tokens > 0) {
        let subject = counted(tokens, "delegation token");
        let finding = Finding::new(Impact::Action, subject, "the link does not copy tokens");
        findings.push(finding.advise("Create new tokens on the new cluster"));
    }
    if let Some(acls) = source.acls.filter(|acls| *acls > 0) {
        let detail = "the new cluster needs an authorizer to store and enforce them";
        let finding = Finding::new(Impact::Action, counted(acls, "ACL"), detail);
        findings.push(finding.advise("Configure it with `sapwood server secure`"));
    }
    let compacted = source.topics_with("cleanup.policy", |value| value.contains("compact"));
    if !compacted.is_empty() {
        let detail = "the copies are not compacted until the switch, so they keep growing";
        findings.push(Finding::new(Impact::Note, topics(&compacted), detail));
    }
    if let Some(ids) = source.transactional_ids.filter(|ids| *ids > 0) {
        let detail = "their producers get new producer ids, and cannot resume a transaction";
        let finding = Finding::new(Impact::Action, counted(ids, "transactional id"), detail);
        findings.push(finding.advise("Let all transactions end before you stop their producers"));
    }
    findings
}

/// Returns the broker settings that topics rely on. A link does not copy the settings of brokers,
/// so the new cluster's defaults differ.
fn inherited_settings(source: &Source) -> Vec<Finding> {
    let findings = source.inherited.iter().filter_map(|((key, value), names)| {
        let (broker_key, _) = differing_default(key, value)?;
        let advice = format!("Set {broker_key}={value} on the new cluster");
        let detail = format!("a default of the brokers, used by {}", topics(names));
        Some(Finding::new(Impact::Action, format!("{key}={value}"), detail).advise(advice))
    });
    findings.collect()
}

/// Returns the broker settings that clients notice, but that no topic shows. A link does not copy
/// them either.
fn coordinator_settings(source: &Source) -> Vec<Finding> {
    const PREFIXES: [&str; 10] = [
        "auto.create.",
        "default.replication.",
        "delete.topic.",
        "errors.deadletterqueue.",
        "group.",
        "num.partitions",
        "offset.",
        "offsets.retention.",
        "producer.id.",
        "transaction",
    ];
    let findings = source.broker_settings.iter().filter(|(key, value)| {
        let definition = alter::definition(Target::Broker, key)
            .ok()
            .filter(|definition| definition.class == Class::Supported);
        PREFIXES.iter().any(|prefix| key.starts_with(prefix))
            && !key.starts_with("transaction.state.log.")
            && !is_better_unset(key, value)
            && definition.is_some_and(|definition| definition.default != Some(value.as_str()))
    });
    let findings = findings.map(|(key, value)| {
        Finding::new(
            Impact::Action,
            format!("{key}={value}"),
            "a setting of the brokers, which the link does not copy",
        )
        .advise(format!("Set {key}={value} on the new cluster"))
    });
    findings.collect()
}

/// Returns the defaults of topics that have changed since the source's release.
fn changed_defaults(source: &Source) -> Vec<Finding> {
    let findings = source.defaults.iter().filter_map(|(key, value)| {
        let (broker_key, ours) = differing_default(key, value)?;
        let detail = format!("this is the default of your Kafka; Sapwood's is {ours}");
        let advice = format!("To keep it, set {broker_key}={value} on Sapwood's brokers");
        Some(Finding::new(Impact::Note, format!("{key}={value}"), detail).advise(advice))
    });
    findings.collect()
}

/// Returns the broker key that provides the default of a topic key, and Sapwood's own default,
/// unless that is `value`, or [better](is_better_unset).
fn differing_default(key: &str, value: &str) -> Option<(&'static str, String)> {
    if is_better_unset(key, value) {
        return None;
    }
    let definition =
        TopicConfig::definition(key).filter(|topic| topic.definition.class == Class::Supported)?;
    // With one replica, `min.insync.replicas` equals Kafka's default, which is not worth keeping.
    let defaults = describe::topic(&Layers::default(), &BTreeMap::<String, String>::new(), 1);
    let ours = defaults.into_iter().find(|default| default.name == key)?.value?;
    definition.broker_key.filter(|_| ours != value).map(|broker_key| (broker_key, ours))
}

/// Returns whether a setting only repeats what Sapwood derives from the number of brokers, or is
/// Kafka's default, with which one lost disk loses records.
fn is_better_unset(key: &str, value: &str) -> bool {
    matches!(
        (key, value),
        ("default.replication.factor", "1" | "3") | ("min.insync.replicas", "1" | "2")
    )
}

fn old_formats(source: &Source, method: Method) -> Option<Finding> {
    let key = "message.format.version";
    let old = source.topics_with(key, |value| config::selects_old_format(key, value));
    if old.is_empty() {
        return None;
    }
    Some(match method {
        Method::Adopt => {
            Finding::new(Impact::Action, topics(&old), "adoption requires records of format 2")
                .advise("Raise message.format.version and wait until the old records have expired, or use a link")
        }
        Method::Link => {
            Finding::new(Impact::Note, topics(&old), "the link converts records of format 0 or 1")
        }
    })
}

fn broker_settings(source: &Source) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut ignored = BTreeSet::new();
    for (key, value) in &source.broker_settings {
        for problem in config::problems_of(key, value) {
            if problem.severity == Severity::Error {
                let subject = format!("{key}={value}");
                findings.push(
                    Finding::new(Impact::Action, subject, problem.reason).advise(problem.remedy),
                );
            } else {
                ignored.insert(key.as_str());
            }
        }
    }
    if !ignored.is_empty() {
        let subject = counted(ignored.len(), "broker setting");
        let detail = format!("accepted without effect: {}", Vec::from_iter(ignored).join(", "));
        findings.push(Finding::new(Impact::Note, subject, detail));
    }
    findings
}

fn kerberos(source: &Source) -> Option<Finding> {
    let is_enabled = source
        .broker_settings
        .iter()
        .any(|(key, value)| key.ends_with("sasl.enabled.mechanisms") && value.contains("GSSAPI"));
    (is_enabled && !cfg!(feature = "gssapi")).then(|| {
        Finding::new(Impact::Action, "Kerberos", "this build of Sapwood does not support GSSAPI")
            .advise("Use a build with Kerberos, or move the clients to another mechanism")
    })
}

fn topic_settings(source: &Source, method: Method) -> Vec<Finding> {
    let findings = source.overridden.iter().filter_map(|((key, value), names)| {
        let subject = format!("{key}={value} of {}", topics(names));
        if alter::is_removed_key(Target::Topic, key) {
            return Some(Finding::new(Impact::Note, subject, "dropped, as in Kafka since 4.0"));
        }
        if enables_tiering(key, value) {
            return Some(tiering(subject, method));
        }
        let detail = alter::check(Target::Topic, key, value).err()?.to_string();
        Some(match method {
            Method::Adopt => Finding::new(Impact::Blocker, subject, detail)
                .advise("Remove the setting in Kafka, or use a link"),
            Method::Link => Finding::new(Impact::Action, subject, detail)
                .advise("Check that the copies can do without this setting"),
        })
    });
    findings.collect()
}

fn tiering(subject: String, method: Method) -> Finding {
    match method {
        Method::Adopt => Finding::new(Impact::Blocker, subject, UNREADABLE)
            .advise("Use a link, or give up the remote records with `adopt --local-only`"),
        Method::Link => Finding::new(Impact::Action, subject, "a copy is tiered only if Sapwood has an object store")
            .advise("Set remote.store.url before you create the link, or check that the disks can hold all records"),
    }
}

/// Returns the share groups, of whose progress a link can copy only the start offsets.
fn share_groups(source: &Source) -> Vec<Finding> {
    let share_groups = source.groups.iter().flatten().filter(|listed| listed.is_share());
    let names = Vec::from_iter(share_groups.map(|listed| listed.group.clone()));
    if names.is_empty() {
        return Vec::new();
    }
    let detail = "after the switch, they get all records from their first unfinished one again";
    let finding = Finding::new(Impact::Action, named("share group", &names), detail);
    vec![finding.advise("Let them finish their backlog before you stop them")]
}

fn topics(names: &[String]) -> String {
    named("topic", names)
}

/// Formats a count and the first names: `5 topics (a, b, c, and 2 more)`.
fn named(noun: &str, names: &[String]) -> String {
    format!("{} ({})", counted(names.len(), noun), shortened(names.to_vec()).join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::ApiKey;

    fn kafka_2_8() -> Source {
        let apis = [(ApiKey::Fetch as i16, 0..=12), (ApiKey::DescribeCluster as i16, 0..=0)];
        let broker_settings = [("zookeeper.connect".to_owned(), "zk:2181".to_owned())].into();
        Source { versions: apis.into_iter().collect(), broker_settings, ..Source::default() }
    }

    fn subjects(source: &Source, method: Method, impact: Impact) -> Vec<String> {
        let findings = of(source, method).into_iter().filter(|one| one.impact == impact);
        findings.map(|finding| finding.subject).collect()
    }

    #[test]
    fn a_cluster_with_zookeeper_can_only_be_linked() {
        assert_eq!(kafka_2_8().release(), Some("2.8"));
        assert_eq!(subjects(&kafka_2_8(), Method::Adopt, Impact::Blocker), ["metadata"]);
        assert!(subjects(&kafka_2_8(), Method::Link, Impact::Blocker).is_empty());
    }

    #[test]
    fn a_cluster_without_leader_epochs_cannot_be_linked() {
        let versions = [(ApiKey::Fetch as i16, 0..=8)].into_iter().collect();
        let source = Source { versions, ..Source::default() };
        assert_eq!(subjects(&source, Method::Link, Impact::Blocker), ["release"]);
    }

    #[test]
    fn tiered_storage_prevents_adoption_but_not_a_link() {
        let mut source = kafka_2_8();
        let tiered = ("remote.storage.enable".to_owned(), "true".to_owned());
        source.overridden.insert(tiered, vec!["clicks".to_owned()]);
        let subject = "remote.storage.enable=true of 1 topic (clicks)".to_owned();
        assert!(subjects(&source, Method::Adopt, Impact::Blocker).contains(&subject));
        assert!(subjects(&source, Method::Link, Impact::Action).contains(&subject));
    }

    #[test]
    fn only_the_defaults_that_differ_are_reported() {
        let mut source = kafka_2_8();
        let setting = |key: &str, value: &str| (key.to_owned(), value.to_owned());
        source.inherited.insert(setting("segment.bytes", "1073741824"), vec!["clicks".to_owned()]);
        source.defaults.insert(setting("retention.ms", "604800000"));
        source.defaults.insert(setting("max.message.bytes", "1000012"));
        assert_eq!(inherited_settings(&source), []);
        assert_eq!(subjects(&source, Method::Link, Impact::Note), ["max.message.bytes=1000012"]);
    }

    #[test]
    fn the_usual_settings_for_replication_are_not_carried_over() {
        let setting = |key: &str, value: &str| (key.to_owned(), value.to_owned());
        for (factor, in_sync, findings) in [("1", "1", 0), ("3", "2", 0), ("5", "3", 1)] {
            let mut source = kafka_2_8();
            source.broker_settings.insert(setting("default.replication.factor", factor));
            source.inherited.insert(setting("min.insync.replicas", in_sync), vec!["a".to_owned()]);
            assert_eq!(coordinator_settings(&source).len(), findings);
            assert_eq!(inherited_settings(&source).len(), findings);
        }
    }

    #[test]
    fn plug_ins_need_an_action() {
        let mut source = kafka_2_8();
        for key in ["authorizer.class.name", "create.topic.policy.class.name"] {
            source.broker_settings.insert((key.to_owned(), "com.example.Rules".to_owned()));
            let actions = subjects(&source, Method::Link, Impact::Action);
            assert!(actions.contains(&format!("{key}=com.example.Rules")), "{actions:?}");
        }
    }
}
