//! Checks the object store of each broker.

use client::admin::Admin;
use client::error::Kind;
use client::warnings::{Facts, Store};
use client::wording::size;
use futures::future::join_all;
use protocol::extension::{DescribeStore, ProbeStore};

use super::finding::{Finding, Verdict};
use crate::commands::cluster::survey::Survey;

/// Returns nothing for a cluster without a store. Other checks report the brokers that fail to respond.
pub(super) async fn all(admin: &Admin, survey: &Survey) -> Vec<Finding> {
    let requests = survey.responding().map(async |one| {
        let state = admin.ask(one.id, &DescribeStore {}, "describe the object store").await.ok()?;
        Some(Store { broker: one.id, state })
    });
    let stores = Vec::from_iter(join_all(requests).await.into_iter().flatten());
    let probed = join_all(stores.iter().map(|store| probe(admin, store))).await;
    let warnings = Facts { stores, ..Facts::default() }.warnings();
    probed.into_iter().flatten().chain(warnings.into_iter().map(Finding::from)).collect()
}

/// Lets a broker try its store. Each failure names its own remedy.
async fn probe(admin: &Admin, store: &Store) -> Option<Finding> {
    let (state, check) = (store.state.as_ref()?, store.subject());
    Some(match admin.ask(store.broker, &ProbeStore {}, "test the object store").await {
        Ok(failures) if !failures.is_empty() => Finding::error(check, failures.join("; "), None),
        Ok(_) if state.is_read_only => Finding::ok(check, "is read-only, and can be listed"),
        Ok(_) => {
            let lag = size(state.lag_bytes.unsigned_abs());
            Finding::ok(check, format!("can write, list, read and delete; the upload lag is {lag}"))
        }
        Err(error) if error.kind() == Kind::Denied => {
            let advice = "run this as a user with Alter on the cluster, which a test object needs";
            Finding { verdict: Verdict::Ok, ..Finding::warning(check, "was not tested", advice) }
        }
        Err(error) => Finding::failed(&check, &error),
    })
}
