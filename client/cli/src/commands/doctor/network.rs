//! Checks the given broker addresses: their host names, ports and protocol.

use client::address::Address;
use client::cluster::ClusterOptions;
use client::connection::Connection;

use super::finding::Finding;
use crate::clock::now;

/// The number of seconds in a day.
const DAY: i64 = 24 * 60 * 60;

/// The check warns if a certificate expires in fewer than this many days. The broker logs a similar warning.
const SOON: i64 = 29;

/// Checks each bootstrap address.
pub(super) async fn bootstrap(options: &ClusterOptions) -> Vec<Finding> {
    let mut findings = Vec::new();
    for address in &options.bootstrap {
        findings.push(match unresolved(address).await {
            Some(finding) => finding,
            None => protocol(address, options).await,
        });
    }
    findings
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
    match Connection::connect(&*options.platform.connector, address, &options.connection).await {
        Ok(connection) => {
            let apis = connection.versions().iter().count();
            let ends = options.platform.connector.certificate_ends(address).await;
            let left = ends.map(|ends| (ends.as_secs() as i64 - now().get() / 1000) / DAY);
            match left.filter(|left| *left < SOON) {
                Some(left) => Finding::warning(
                    check,
                    format!("its certificate expires in {left} days"),
                    "replace the certificate file: the broker loads it without a restart",
                ),
                None => Finding::ok(check, format!("supports {apis} Kafka APIs")),
            }
        }
        Err(error) => {
            let detail = error.why().unwrap_or_else(|| error.what());
            Finding::error(check, detail, error.advice())
        }
    }
}
