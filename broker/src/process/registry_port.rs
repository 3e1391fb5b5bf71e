//! The port of a broker's schema registry. It is bound before the log dirs are opened.

use std::sync::Arc;

use config::BrokerConfig;
use platform::watch;
use registry::RegistryPort;
use server::lifecycle::StartError;
use server::lifecycle::listeners::Bound;
use server::net::tls::ServerTls;

const KEY: &str = "schema.registry.listener";

/// Binds the address in `schema.registry.listener`, if there is one. A node that is only a
/// controller serves no clients.
pub(super) async fn bind(
    config: &BrokerConfig,
    listeners: &[Bound],
    shutdown: &watch::Sender<bool>,
) -> Result<Option<RegistryPort>, StartError> {
    let address = config.schemas.listener.address.as_ref();
    let Some(address) = address.filter(|_| config.node.process_roles.broker) else {
        return Ok(None);
    };
    let tls = config.registry_tls.clone().map(ServerTls::open).transpose();
    let tls = tls.map_err(|error| StartError::Tls { listener: KEY.to_owned(), error })?;
    let for_clients = listeners.iter().filter(|bound| !bound.listener.for_controllers);
    let issuers = for_clients.filter_map(Bound::issuer).collect();
    let port =
        RegistryPort::of_broker(address, config, tls.map(Arc::new), issuers, shutdown.subscribe());
    port.await.map(Some).map_err(|error| StartError::Bind {
        listener: KEY.to_owned(),
        address: address.to_string(),
        error,
    })
}
