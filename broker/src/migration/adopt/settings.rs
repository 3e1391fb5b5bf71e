//! The checks of the configuration: the node's own file, and the values that Kafka's metadata
//! stores for topics, brokers and groups.

use std::sync::Arc;

use config::alter::{self, AlterError};
use config::{Class, Problem, Report, Severity};
use engine::metadata::{ConfigRecord, ConfigResource, Image, Record, ResourceKind};
use server::lifecycle::config_rules::target;

use crate::migration::remote_records::{UNREADABLE, enables_tiering};

/// The keys of Java plug-ins, each with its replacement.
const PLUG_INS: [(&str, &str); 3] = [
    (
        "authorizer.class.name",
        "Express its rules as ACLs, and set the key to org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    ),
    ("client.quota.callback.class", "Remove the key, and set quotas with `sapwood quota`"),
    (
        "principal.builder.class",
        "Remove the key, and map names with ssl.principal.mapping.rules or sasl.kerberos.principal.to.local.rules",
    ),
];

/// Returns the problems that `check-config` finds in the node's configuration. A plug-in is at
/// least a warning.
pub(super) fn check_static(report: &Report) -> Vec<Problem> {
    let with_replacement = |problem: &Problem| {
        let key = problem.what.split(['=', ' ']).next();
        match PLUG_INS.iter().find(|(plug_in, _)| Some(*plug_in) == key) {
            Some((_, remedy)) => Problem {
                severity: problem.severity.max(Severity::Warning),
                remedy: (*remedy).into(),
                ..problem.clone()
            },
            None => problem.clone(),
        }
    };
    report.problems.iter().map(with_replacement).collect()
}

/// Checks the values in the metadata, and returns the records that remove those that are not
/// adopted.
pub(super) fn check_dynamic(
    image: &Image,
    local_only: &[String],
    problems: &mut Vec<Problem>,
) -> Vec<Record> {
    for name in local_only.iter().filter(|name| image.topic(name).is_none()) {
        let what = format!("--local-only {name}");
        problems.push(Problem::error(what, "the topic does not exist", "Correct the name"));
    }
    let mut removals = Vec::new();
    for (resource, values) in image.configs().iter() {
        for (key, value) in values.iter() {
            match check_value(resource, key, value, local_only) {
                Some(problem) => {
                    problems.push(problem);
                    let resource = resource.clone();
                    let key = Arc::clone(key);
                    removals.push(Record::from(ConfigRecord { resource, key, value: None }));
                }
                None => problems.extend(without_effect(resource, key)),
            }
        }
    }
    removals
}

/// Returns the reason why a value is not adopted, if there is one. The text omits the value, which
/// may be a secret.
fn check_value(
    resource: &ConfigResource,
    key: &str,
    value: &str,
    local_only: &[String],
) -> Option<Problem> {
    let what = describe_key(resource, key);
    if alter::is_removed_key(target(resource), key) {
        let problem =
            Problem::error(what, "dropped: Kafka 4 has removed this key", "No action is needed");
        return Some(problem.with_severity(Severity::Info));
    }
    let is_topic = resource.kind == ResourceKind::Topic;
    if is_topic && enables_tiering(key, value) {
        return Some(remote_storage(what, &resource.name, local_only));
    }
    let error = alter::check(target(resource), key, value).err()?;
    let remedy = "Change or delete the value with kafka-configs.sh while Kafka is running";
    Some(match error {
        AlterError::Refused { reason, .. } => Problem::error(what, reason, remedy),
        error if is_topic => Problem::error(what, error.to_string(), remedy),
        error => {
            let remedy =
                "The value is dropped. If the node needs it, set it in the configuration file";
            Problem::error(what, error.to_string(), remedy).with_severity(Severity::Warning)
        }
    })
}

fn remote_storage(what: String, topic: &str, local_only: &[String]) -> Problem {
    if local_only.iter().any(|name| name == topic) {
        let reason = "dropped: the topic begins at its first local segment, and retention.ms and retention.bytes apply to the local disk";
        return Problem::error(what, reason, "Check that the disks are large enough")
            .with_severity(Severity::Info);
    }
    Problem::error(
        what,
        UNREADABLE,
        format!(
            "Give them up with --local-only {topic} on every node, or copy the topic with `sapwood link`"
        ),
    )
}

fn without_effect(resource: &ConfigResource, key: &str) -> Option<Problem> {
    let Class::NoEffect(reason) = alter::definition(target(resource), key).ok()?.class else {
        return None;
    };
    let problem = Problem::error(
        describe_key(resource, key),
        format!("no effect: {reason}"),
        "No action is needed",
    );
    Some(problem.with_severity(Severity::Info))
}

fn describe_key(resource: &ConfigResource, key: &str) -> String {
    let name = &resource.name;
    match resource.kind {
        ResourceKind::Topic => format!("{key} of topic {name:?}"),
        ResourceKind::Broker if name.is_empty() => format!("{key} of all brokers"),
        ResourceKind::Broker => format!("{key} of broker {name}"),
        ResourceKind::ClientMetrics => format!("{key} of client metrics subscription {name:?}"),
        ResourceKind::Group => format!("{key} of group {name:?}"),
    }
}

#[cfg(test)]
mod tests {
    use engine::metadata::TopicRecord;
    use protocol::ids::{TopicId, TopicName};

    use super::*;

    /// Returns the severities of the problems with one value, and whether the value is adopted.
    fn checked(
        resource: &ConfigResource,
        setting: &str,
        local_only: &[&str],
    ) -> (Vec<Severity>, bool) {
        let (key, value) = setting.split_once('=').expect("key=value");
        let config =
            ConfigRecord { resource: resource.clone(), key: key.into(), value: Some(value.into()) };
        let topic = TopicRecord { id: TopicId::ZERO, name: clicks() };
        let image = Image::default().apply(&[topic.into(), config.into()]);
        let local_only: Vec<String> = local_only.iter().map(ToString::to_string).collect();
        let mut problems = Vec::new();
        let image = image.apply(&check_dynamic(&image, &local_only, &mut problems));
        let severities = problems.iter().map(|problem| problem.severity).collect();
        (severities, image.configs().value(resource, key).is_some())
    }

    fn clicks() -> TopicName {
        TopicName::new("clicks").expect("a valid name")
    }

    #[test]
    fn a_stored_value_is_kept_dropped_or_refused() {
        use Severity::{Error, Info, Warning};
        let topic = ConfigResource::topic(&clicks());
        let brokers = ConfigResource::all_brokers();
        assert_eq!(checked(&topic, "retention.ms=5", &[]), (vec![], true));
        assert_eq!(checked(&topic, "preallocate=true", &[]), (vec![Info], true));
        assert_eq!(checked(&topic, "message.format.version=2.8", &[]), (vec![Info], false));
        assert_eq!(checked(&topic, "segment.bytes=100", &[]), (vec![Error], false));
        assert_eq!(checked(&brokers, "custom.key=1", &[]), (vec![Warning], false));
        assert_eq!(checked(&topic, "remote.storage.enable=false", &[]), (vec![], true));
        let remote = "remote.storage.enable=true";
        assert_eq!(checked(&topic, remote, &[]), (vec![Error], false));
        assert_eq!(checked(&topic, remote, &["clicks"]), (vec![Info], false));
        assert_eq!(checked(&topic, remote, &["clocks"]), (vec![Error, Error], false));
    }
}
