//! Checks for hanging transactions: they block consumers that read committed records, and no client
//! reports why.

use client::admin::{Admin, open_transactions};
use client::error::Error;
use protocol::ids::TimestampMs;

use super::finding::Finding;
use crate::clock;
use crate::commands::cluster::snapshot::ClusterSnapshot;

const CHECK: &str = "hanging transactions";

/// An open transaction counts as old after this much idle time, which exceeds the default
/// `transaction.max.timeout.ms`.
const IDLE_MS: i64 = 20 * 60 * 1000;

/// Checks every partition. `probes_passed` is false if a leader or coordinator has failed its
/// probe.
pub(super) async fn hanging(
    admin: &Admin,
    snapshot: &ClusterSnapshot,
    probes_passed: bool,
) -> Finding {
    // The requests would be retried until they time out.
    let mut partitions = snapshot.view.topics.values().flat_map(|topic| &topic.partitions);
    if !probes_passed
        || !snapshot.unreachable.is_empty()
        || partitions.any(|one| one.leader.is_none())
    {
        let detail = "not checked: some brokers or leaders are unavailable";
        return Finding::warning(CHECK, detail, "run `sapwood doctor` again when they are back");
    }
    match count(admin, snapshot).await {
        Ok(0) => Finding::ok(CHECK, "none"),
        Ok(count) => {
            let detail = format!(
                "{count}: consumers with isolation.level=read_committed are blocked on these partitions"
            );
            Finding::error(
                CHECK,
                detail,
                Some("`sapwood txn find-hanging` shows how to abort them".into()),
            )
        }
        Err(error) => Finding::warning(
            CHECK,
            format!("cannot check: {error}"),
            error.advice().unwrap_or_else(|| "`sapwood txn find-hanging` checks again".into()),
        ),
    }
}

async fn count(admin: &Admin, snapshot: &ClusterSnapshot) -> Result<usize, Error> {
    let partitions = snapshot.view.topics.values().flat_map(|topic| topic.topic_partitions());
    let producers = admin.describe_producers(partitions).await?;
    // Other checks report partitions that do not respond.
    let answered = producers
        .into_iter()
        .filter_map(|(partition, producers)| Some((partition, producers.ok()?)));
    let idle_since = TimestampMs(clock::now().get() - IDLE_MS);
    let open = open_transactions(answered, TimestampMs(i64::MAX));
    Ok(admin.find_hanging(open, idle_since).await?.len())
}
