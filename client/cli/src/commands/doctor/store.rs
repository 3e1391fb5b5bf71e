//! Checks the object store of each broker.

use client::admin::Admin;
use client::error::Kind;
use client::untrusted::command_line;
use client::warnings::{Facts, Store};
use client::wording::size;
use futures::future::join_all;
use protocol::extension::ProbeStore;

use super::finding::{CheckStatus, Finding};
use crate::commands::cluster::snapshot::ClusterSnapshot;
use crate::commands::cluster::stores::{self, LostRecords};

/// The number of partitions whose lost records get a finding.
const LOST_LISTED_MAX: usize = 10;

/// Returns nothing for a cluster without a store. Other checks report the brokers that fail to
/// respond.
pub(super) async fn all(admin: &Admin, snapshot: &ClusterSnapshot) -> Vec<Finding> {
    let stores = stores::describe(admin, snapshot).await;
    let probed = join_all(stores.iter().map(|store| probe(admin, store))).await;
    let mut findings = Vec::from_iter(probed.into_iter().flatten());
    let lost = stores::lost_records(admin, &stores).await;
    findings.extend(Facts { stores, ..Facts::default() }.warnings().into_iter().map(Finding::from));
    findings.extend(lost.iter().take(LOST_LISTED_MAX).map(of_lost_records));
    findings
}

/// A trim deletes all earlier records too, so the advice saves those first. It covers only the
/// first gap. The next one is reported once that is repaired.
fn of_lost_records(lost: &LostRecords) -> Finding {
    let LostRecords { topic, partition, log_start, offsets } = lost;
    let trim =
        command_line("sapwood topic trim", topic, &format!("-p {partition} -o {}", offsets.end));
    let dump = command_line(
        "sapwood topic dump",
        topic,
        &format!("-p {partition} -o start:{} --file FILE", offsets.start),
    );
    let save = if *log_start < offsets.start {
        format!("save the records before them with `{dump}`, and then ")
    } else {
        String::new()
    };
    let advice = format!(
        "put the objects back, for example from the bucket's versions, and start any replica that is down: it may still have them. If they are lost permanently, {save}run `{trim}`"
    );
    Finding::error(
        format!("records of {topic}-{partition}"),
        format!("{lost}, and consumers wait there"),
        Some(advice),
    )
}

/// Makes a broker test its store. Each failure names its own remedy.
async fn probe(admin: &Admin, store: &Store) -> Option<Finding> {
    let state = store.state.as_ref().filter(|state| !state.is_absent)?;
    let check = store.subject();
    Some(match admin.ask(store.broker, &ProbeStore {}, "test the object store").await {
        Ok(failures) if !failures.is_empty() => Finding::error(check, failures.join("; "), None),
        Ok(_) if state.is_read_only => Finding::ok(check, "is read-only, and can be listed"),
        Ok(_) => {
            let lag = size(state.lag_bytes.unsigned_abs());
            Finding::ok(check, format!("can write, list, read and delete; the upload lag is {lag}"))
        }
        Err(error) if error.kind() == Kind::Denied => {
            let advice = "run this as a user with Alter on the cluster, which a test object needs";
            Finding { status: CheckStatus::Ok, ..Finding::warning(check, "was not tested", advice) }
        }
        Err(error) => Finding::failed(&check, &error),
    })
}
