//! Checks the given broker addresses: their host names, ports and protocol.

use client::address::Address;
use client::cluster::ClusterOptions;
use client::connection::Connection;
use futures::future::join_all;

use super::finding::Finding;
use super::risks::certificate;
use crate::commands::cluster::snapshot::CONNECT_TIMEOUT;

/// Checks each bootstrap address.
pub(super) async fn bootstrap(options: &ClusterOptions) -> Vec<Finding> {
    let check = async |address: &Address| match unresolved(address).await {
        Some(finding) => finding,
        None => protocol(address, options).await,
    };
    join_all(options.bootstrap.iter().map(check)).await
}

/// Returns a finding if the host name does not resolve.
async fn unresolved(address: &Address) -> Option<Finding> {
    let cause = match tokio::net::lookup_host((address.host.as_str(), address.port)).await {
        Ok(mut found) => match found.next() {
            Some(_) => return None,
            None => "the host name does not resolve to an address".to_owned(),
        },
        Err(error) => error.to_string(),
    };
    let advice = Some("check the name, /etc/hosts and DNS".to_owned());
    Some(Finding::error(format!("name of {address}"), cause, advice))
}

/// Checks that a Kafka broker responds at this address.
async fn protocol(address: &Address, options: &ClusterOptions) -> Finding {
    let check = format!("broker at {address}");
    let mut short_timeout = options.connection.clone();
    short_timeout.connect_timeout = short_timeout.connect_timeout.min(CONNECT_TIMEOUT);
    match Connection::connect(&*options.platform.connector, address, &short_timeout).await {
        Ok(connection) => {
            let apis = connection.versions().iter().count();
            match certificate(options, address).await.and_then(|one| one.warning()) {
                Some(warning) => warning.into(),
                None => Finding::ok(check, format!("supports {apis} Kafka APIs")),
            }
        }
        Err(error) => {
            let detail = error.reason().unwrap_or_else(|| error.what());
            Finding::error(check, detail, error.advice())
        }
    }
}
