//! The options with which a part of the broker connects to its own cluster as a client.

use std::io;
use std::sync::Arc;

use client::connection::ConnectionOptions;
use client::platform::{Connector, Stream};
use client::{Address, ClusterOptions};
use futures::future::BoxFuture;
use protocol::StrBytes;

use super::NodeContext;

impl NodeContext {
    /// Returns the options of a client that connects to the inter-broker listeners with this
    /// broker's credentials.
    pub fn client_options(&self, client_id: &'static str) -> ClusterOptions {
        let config = self.config();
        let image = self.image();
        let address = |id| {
            let endpoint =
                image.brokers().get(id)?.endpoint(config.cluster.inter_broker.as_str())?;
            Some(Address::new(&*endpoint.host, endpoint.port))
        };
        // A node that is only a controller has no broker listener, and asks the brokers.
        let own = address(self.id);
        let others = || image.brokers().active().filter_map(|other| address(other.id)).collect();
        let mut options = ClusterOptions::new(own.clone().map_or_else(others, |own| vec![own]));
        options.keeps_bootstrap = true;
        options.platform.connector = connector(self, own);
        options.connection = ConnectionOptions {
            client_id: StrBytes::from_static_str(client_id),
            login: config.cluster.own_login().cloned(),
            ..ConnectionOptions::default()
        };
        options
    }
}

/// Returns the broker's connector, with a shortcut to its own listener unless TLS needs the
/// advertised host name.
fn connector(node: &NodeContext, own: Option<Address>) -> Arc<dyn Connector> {
    let config = node.config();
    let inner = Arc::clone(&node.platform.connector);
    let mut listeners = config.cluster.listeners.iter();
    let listener = listeners.find(|listener| listener.name == config.cluster.inter_broker);
    let listener = listener.filter(|listener| listener.tls.is_none() && listener.bind.port != 0);
    let Some((advertised, listener)) = own.zip(listener) else { return inner };
    let host = match &*listener.bind.host {
        "" | "0.0.0.0" => "127.0.0.1",
        "::" => "::1",
        host => host,
    };
    Arc::new(LocalConnector { inner, advertised, bound: Address::new(host, listener.bind.port) })
}

/// Connects to this broker at the address that it listens on. A broker in a container often cannot
/// reach its advertised address.
#[derive(Debug)]
struct LocalConnector {
    inner: Arc<dyn Connector>,
    advertised: Address,
    bound: Address,
}

impl Connector for LocalConnector {
    fn connect(&self, address: &Address) -> BoxFuture<'static, io::Result<Stream>> {
        self.inner.connect(if *address == self.advertised { &self.bound } else { address })
    }
}
