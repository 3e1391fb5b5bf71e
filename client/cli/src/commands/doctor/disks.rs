//! Checks the brokers' log directories for failures, low free space and missing records.

use client::admin::{Admin, LogDir, LogDirPartition};
use client::warnings::Disk;
use futures::future::join_all;
use protocol::ids::NodeId;
use protocol::lost_records::LostRecords;

use super::finding::Finding;
use crate::commands::cluster::checks;
use crate::commands::cluster::snapshot::ClusterSnapshot;
use crate::commands::placement;

/// Checks each log directory of each broker that responds. Also returns the replicas in them.
pub(super) async fn all(
    admin: &Admin,
    snapshot: &ClusterSnapshot,
) -> (Vec<Finding>, Vec<LogDirPartition>) {
    let requests = snapshot.responding().map(async |one| (one.id, admin.log_dirs_on(one.id).await));
    let mut findings = Vec::new();
    let mut replicas = Vec::new();
    for (broker, dirs) in join_all(requests).await {
        let dirs = match dirs {
            Ok(dirs) => dirs,
            Err(error) => {
                findings.push(Finding::failed(&format!("log dirs of broker {broker}"), &error));
                continue;
            }
        };
        let reserve = placement::reserve(admin, broker).await;
        for (path, dir) in dirs {
            match dir {
                Ok(dir) => {
                    findings.push(capacity(broker, &dir, reserve));
                    findings.extend(lost(broker, &dir));
                    replicas.extend(dir.partitions);
                }
                Err(error) => {
                    let check = Disk::subject(broker, &path);
                    findings.push(Finding::error(check, error.to_string(), None));
                }
            }
        }
    }
    (findings, replicas)
}

/// Checks the free space and the saturation of a log directory that is online.
fn capacity(broker: NodeId, dir: &LogDir, reserve: u64) -> Finding {
    let check = Disk::subject(broker, &dir.path);
    if let Some(detail) = checks::full(dir, reserve) {
        let advice = "free some space with `sapwood topic trim`, or shorten the retention";
        return Finding::error(check, detail, Some(advice.into()));
    }
    let (Some(usable), Some(total)) = (dir.usable_bytes, dir.total_bytes.filter(|all| *all > 0))
    else {
        return Finding::ok(check, "works (brokers before Kafka 3.3 do not report free space)");
    };
    let disk = Disk {
        broker,
        path: dir.path.clone(),
        total_bytes: total.unsigned_abs(),
        usable_bytes: usable.unsigned_abs(),
        growth_bytes_per_day: dir.growth.map(|growth| growth.bytes_per_day),
        saturation_percent: dir.saturation.percent,
    };
    disk.warning().map_or_else(|| Finding::ok(check, disk.free_space()), Finding::from)
}

/// Reports the partitions in a directory that have lost records from disk.
fn lost(broker: NodeId, dir: &LogDir) -> Vec<Finding> {
    let finding = |partition: &LogDirPartition| {
        let LostRecords { from, up_to } = partition.lost?;
        let id = &partition.partition;
        let detail = format!(
            "offsets {from} to {up_to} were on disk and are missing now, or lie in a damaged segment"
        );
        let advice = format!(
            "stop broker {broker} and restore {}/{id} before more records are written; to continue without missing ones, restart it",
            dir.path
        );
        Some(Finding::error(format!("records of {id} on broker {broker}"), detail, Some(advice)))
    };
    dir.partitions.iter().filter_map(finding).collect()
}
