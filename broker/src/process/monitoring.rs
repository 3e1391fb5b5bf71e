//! Monitoring: the HTTP port and Graphite. Both start before the log dirs are opened.

use std::net::SocketAddr;
use std::sync::Arc;

use config::BrokerConfig;
use console::{Console, Graphite};
use platform::watch;
use server::lifecycle::StartError;
use server::net::tls::ServerTls;

/// Starts the HTTP port and the Graphite reporter, if they are configured. The console exists even
/// without them, because it reports to the consoles of the other brokers.
pub(super) async fn serve_console(
    config: &BrokerConfig,
    shutdown: &watch::Sender<bool>,
) -> Result<(Console, Option<SocketAddr>), StartError> {
    let telemetry = &config.telemetry;
    let failed = |error| StartError::Bind {
        listener: "http.listener".to_owned(),
        address: telemetry
            .http_listener
            .address
            .as_ref()
            .map_or_else(String::new, ToString::to_string),
        error,
    };
    let tls = config.http_tls.clone().map(ServerTls::open).transpose();
    let tls = tls
        .map_err(|error| StartError::Tls { listener: "http.listener".to_owned(), error })?
        .map(Arc::new);
    let bound = console::bind(&telemetry.http_listener, tls).await.map_err(failed)?;
    let address = bound.as_ref().map(console::Bound::address);
    let console = Console::new(config, address, shutdown.subscribe());
    if let Some(bound) = bound {
        bound.serve(console.clone());
    }
    if let Some(address) = &telemetry.metrics_listener.0 {
        let bound = console::Bound::for_metrics(address).await.map_err(|error| {
            let listener = "metrics.listener".to_owned();
            StartError::Bind { listener, address: address.to_string(), error }
        })?;
        bound.serve(console.clone());
    }
    if let Some(graphite) = graphite(config) {
        graphite.start(console.clone());
    }
    Ok((console, address))
}

fn graphite(config: &BrokerConfig) -> Option<Graphite> {
    let telemetry = &config.telemetry;
    let address = telemetry.metrics_graphite.0.clone()?;
    let prefix = telemetry.metrics_graphite_prefix.clone();
    Some(Graphite { address, prefix, every: telemetry.metrics_graphite_interval })
}
