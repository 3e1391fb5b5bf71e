//! Checks share groups: their dead letters, the failures and limits that stop them, and the
//! retention of delayed records.

use std::collections::BTreeSet;

use client::admin::{Admin, ConfigEntry, ListedGroup, Resource};
use client::untrusted::command_line;

use super::finding::Finding;
use crate::commands::configs;

const CHECK: &str = "share groups";
/// The maximum number of groups that are checked.
const GROUPS_MAX: usize = 200;

/// Checks the share groups. Returns nothing if there are none.
pub(super) async fn all(admin: &Admin) -> Vec<Finding> {
    // Other checks report coordinators that do not respond.
    let listed = admin.known_groups().await.map(|known| known.items).unwrap_or_default();
    let groups = Vec::from_iter(listed.into_iter().filter(ListedGroup::is_share).take(GROUPS_MAX));
    let mut findings = Vec::new();
    for ListedGroup { group, .. } in &groups {
        let check = format!("share group {group}");
        let queues = admin.queues(group).await;
        findings.extend(queues.error.iter().map(|error| Finding::failed(&check, error)));
        let blockers = queues
            .partitions
            .values()
            .flat_map(|partition| &partition.records)
            .flat_map(|records| &records.blockers);
        let advice =
            format!("`{}` shows the partitions", command_line("sapwood group describe", group, ""));
        findings.extend(
            BTreeSet::from_iter(blockers)
                .into_iter()
                .map(|reason| Finding::warning(&check, reason, &advice)),
        );
        let settings = configs::of(admin, Resource::Group(group.clone())).await.unwrap_or_default();
        findings.extend(dead_letters(admin, &check, &settings).await);
        for topic in BTreeSet::from_iter(
            queues.partitions.keys().map(|topic_partition| topic_partition.topic.as_str()),
        ) {
            findings.extend(retention(admin, &check, &settings, topic).await);
        }
    }
    if findings.is_empty() && !groups.is_empty() {
        findings.push(Finding::ok(CHECK, "no failure or limit holds up their records"));
    }
    findings
}

fn value<'a>(settings: &'a [ConfigEntry], key: &str) -> Option<&'a str> {
    settings
        .iter()
        .find(|entry| entry.name == key)?
        .value
        .as_deref()
        .filter(|value| !value.is_empty())
}

/// Checks the dead letter topic before a record needs it.
async fn dead_letters(admin: &Admin, check: &str, group: &[ConfigEntry]) -> Option<Finding> {
    const ENABLE: &str = "errors.deadletterqueue.group.enable";
    let topic = value(group, "errors.deadletterqueue.topic.name")?;
    let (reason, command) =
        match admin.describe_configs(&[Resource::Topic(topic.into())]).await.ok()?.pop()?.1 {
            Ok(settings) if value(&settings, ENABLE) == Some("true") => return None,
            Ok(_) => ("does not accept dead letters", "sapwood topic alter"),
            Err(error) if error.kind() == client::error::Kind::NotFound => {
                ("does not exist", "sapwood topic create")
            }
            Err(_) => return None,
        };
    let advice = format!("`{}`", command_line(command, topic, &format!("-c {ENABLE}=true")));
    Some(Finding::warning(check, format!("its dead letter topic \"{topic}\" {reason}"), advice))
}

/// Checks that a topic keeps delayed records long enough. A delay does not extend the retention.
async fn retention(
    admin: &Admin,
    check: &str,
    group: &[ConfigEntry],
    topic: &str,
) -> Option<Finding> {
    let number = |settings, key| value(settings, key)?.parse::<i64>().ok();
    let longest = number(group, "share.delivery.delay.max.ms")?;
    let delay = match value(group, "share.delivery.time.header") {
        Some(_) => longest,
        None => number(group, "share.delivery.delay.ms")?.min(longest),
    };
    let needed = delay.saturating_mul(2);
    if needed <= 0 {
        return None;
    }
    let settings = configs::of(admin, Resource::Topic(topic.into())).await.ok()?;
    let kept = value(&settings, "retention.ms")?
        .parse()
        .ok()
        .filter(|kept: &i64| (0..needed).contains(kept))?;
    value(&settings, "cleanup.policy")?.contains("delete").then(|| {
        let detail = format!("it delays records for up to {delay} ms, but topic \"{topic}\" keeps them for only {kept} ms");
        let raise = command_line("sapwood topic alter", topic, &format!("-c retention.ms={needed}"));
        Finding::warning(check, detail, format!("`{raise}`, or shorten the delay"))
    })
}
