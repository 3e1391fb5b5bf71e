//! Checks the brokers' log directories for failures, low free space and missing records.

use client::admin::{Admin, LogDir, LogDirPartition};
use protocol::ids::NodeId;
use protocol::lost_records::LostRecords;

use super::finding::Finding;
use crate::output::size;

/// The percentage of free space below which the check warns. This leaves hours to react, even if a topic suddenly grows.
const FREE_PERCENT_LOW: i64 = 10;
/// The percentage of free space below which a burst of writes or a compaction may fill the disk and stop the broker.
const FREE_PERCENT_MIN: i64 = 2;

/// Checks each log directory of each broker.
pub(super) async fn all(admin: &Admin) -> Vec<Finding> {
    let brokers = match admin.log_dirs_by_path().await {
        Ok(brokers) => brokers,
        Err(error) => return vec![Finding::failed("log dirs", &error)],
    };
    let mut findings = Vec::new();
    for (broker, dirs) in brokers {
        match dirs {
            Ok(dirs) => findings.extend(dirs.into_iter().flat_map(|(path, dir)| match dir {
                Ok(dir) => [vec![free_space(broker, &dir)], lost(broker, &dir)].concat(),
                Err(error) => vec![Finding::error(named(broker, &path), error.to_string(), None)],
            })),
            Err(error) => {
                findings.push(Finding::failed(&format!("log dirs of broker {broker}"), &error));
            }
        }
    }
    findings
}

fn named(broker: NodeId, path: &str) -> String {
    format!("log dir {path} of broker {broker}")
}

/// Checks the free space of a log directory that is online.
fn free_space(broker: NodeId, dir: &LogDir) -> Finding {
    let check = named(broker, &dir.path);
    let (Some(usable), Some(total)) = (dir.usable_bytes, dir.total_bytes.filter(|all| *all > 0))
    else {
        return Finding::ok(check, "works (brokers before Kafka 3.3 do not report free space)");
    };
    let bytes = |bytes: i64| size(u64::try_from(bytes).unwrap_or(0));
    let percent = i128::from(usable) * 100 / i128::from(total);
    let detail = format!("{} of {} is free ({percent} %)", bytes(usable), bytes(total));
    let advice = format!(
        "`sapwood topic usage` shows the largest topics: reduce retention.ms, trim topics, or give broker {broker} a larger disk"
    );
    if percent < FREE_PERCENT_MIN.into() {
        Finding::error(check, detail, Some(advice))
    } else if percent < FREE_PERCENT_LOW.into() {
        Finding::warning(check, detail, advice)
    } else {
        Finding::ok(check, detail)
    }
}

/// Reports the partitions in a directory that have lost records from disk.
fn lost(broker: NodeId, dir: &LogDir) -> Vec<Finding> {
    let finding = |partition: &LogDirPartition| {
        let LostRecords { from, up_to } = partition.lost?;
        let id = &partition.partition;
        let detail = format!(
            "offsets {from} to {up_to} were on disk and are missing now: files were truncated or removed"
        );
        let advice = format!(
            "stop broker {broker} and restore {}/{id} before more records are written; to continue without them, restart it",
            dir.path
        );
        Some(Finding::error(format!("records of {id} on broker {broker}"), detail, Some(advice)))
    };
    dir.partitions.iter().filter_map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::super::finding::Verdict;
    use super::*;

    fn verdict(usable_bytes: Option<i64>) -> Verdict {
        let path = "/data".into();
        let total_bytes = usable_bytes.map(|_| 1000 << 30);
        free_space(NodeId(1), &LogDir { path, total_bytes, usable_bytes, partitions: Vec::new() })
            .verdict
    }

    #[test]
    fn a_disk_is_reported_before_it_is_full() {
        assert_eq!(verdict(Some(100 << 30)), Verdict::Ok);
        assert_eq!(verdict(Some((100 << 30) - 1)), Verdict::Warning);
        assert_eq!(verdict(Some(20 << 30)), Verdict::Warning);
        assert_eq!(verdict(Some((20 << 30) - 1)), Verdict::Error);
        assert_eq!(verdict(Some(0)), Verdict::Error);
        assert_eq!(verdict(None), Verdict::Ok);
    }
}
