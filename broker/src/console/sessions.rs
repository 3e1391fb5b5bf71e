//! Sessions: the connections over which the console sends a visitor's requests.
//!
//! The console is a Kafka client. It connects to the inter-broker listeners with the broker's credentials, and switches each connection
//! to the visitor's principal and address before it uses it. ACLs, quotas and the audit log therefore apply as they do to any client
//! (docs/decisions/console-acts-as-the-user.md).

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use client::connection::ConnectionOptions;
use client::platform::{Connector, Stream};
use client::{Address, Cluster, ClusterOptions};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use protocol::StrBytes;
use protocol::impersonation::Impersonation;

use crate::node::Broker;

/// The maximum number of sessions that are kept. A session has at most two connections to each broker, and a third one to this broker.
const SESSIONS_MAX: usize = 16;
/// The time for which a session is reused.
const LIFETIME: Duration = Duration::from_secs(60);
/// The time for which a page retries a request that has failed.
const RETRY_TIME: Duration = Duration::from_millis(400);
/// The time limit for a change, and for the response to any request.
pub(super) const CHANGE_TIME: Duration = Duration::from_secs(10);

/// The sessions of recent visitors, oldest first.
#[derive(Debug, Default)]
pub(super) struct Sessions(Mutex<VecDeque<Session>>);

#[derive(Debug)]
struct Session {
    user: Impersonation,
    cluster: Cluster,
}

impl Sessions {
    /// Returns the connections with which a user reads. Pages share them, so that they need not log in to every broker again.
    pub(super) fn for_reading(self: &Arc<Self>, broker: &Broker, user: &Impersonation) -> Cluster {
        let mut sessions = self.0.lock();
        if let Some(session) = sessions.iter().find(|session| session.user == *user) {
            return session.cluster.clone();
        }
        if sessions.len() == SESSIONS_MAX {
            sessions.pop_front();
        }
        let cluster = connect(broker, user, RETRY_TIME);
        sessions.push_back(Session { user: user.clone(), cluster: cluster.clone() });
        tokio::spawn(expire(Arc::downgrade(self), user.clone()));
        cluster
    }
}

/// Drops a session after its lifetime. Its connections close when the last page that uses them is done.
async fn expire(sessions: Weak<Sessions>, user: Impersonation) {
    tokio::time::sleep(LIFETIME).await;
    if let Some(sessions) = sessions.upgrade() {
        sessions.0.lock().retain(|session| session.user != user);
    }
}

/// Returns connections for one change. They are not shared, because a change that waits for the controller would block other requests.
pub(super) fn for_changing(broker: &Broker, user: &Impersonation) -> Cluster {
    connect(broker, user, CHANGE_TIME / 2)
}

fn connect(broker: &Broker, user: &Impersonation, retry_time: Duration) -> Cluster {
    let (config, image) = (broker.config(), broker.image());
    let address = |id| {
        let endpoint = image.brokers().get(id)?.endpoint(config.cluster.inter_broker.as_str())?;
        Some(Address::new(&*endpoint.host, endpoint.port))
    };
    // A node that is only a controller has no broker listener, and asks the brokers.
    let own = address(broker.node_id);
    let others = || image.brokers().active().filter_map(|other| address(other.id)).collect();
    let mut options = ClusterOptions::new(own.clone().map_or_else(others, |own| vec![own]));
    options.keeps_bootstrap = true;
    options.operation_timeout = retry_time;
    options.platform.connector = connector(broker, own);
    options.connection = ConnectionOptions {
        client_id: StrBytes::from_static_str("sapwood-console"),
        request_timeout: CHANGE_TIME,
        login: config.cluster.own_login().cloned(),
        impersonation: Some(user.clone()),
        ..ConnectionOptions::default()
    };
    Cluster::lazily(options)
}

/// Returns the broker's connector, with a shortcut to its own listener unless TLS needs the advertised host name.
fn connector(broker: &Broker, own: Option<Address>) -> Arc<dyn Connector> {
    let (config, inner) = (broker.config(), Arc::clone(&broker.platform.connector));
    let mut listeners = config.cluster.listeners.iter();
    let listener = listeners.find(|listener| listener.name == config.cluster.inter_broker);
    let listener = listener.filter(|listener| listener.tls.is_none() && listener.bind.port != 0);
    let Some((advertised, listener)) = own.zip(listener) else { return inner };
    let host = match &*listener.bind.host {
        "" | "0.0.0.0" => "127.0.0.1",
        "::" => "::1",
        host => host,
    };
    Arc::new(Shortcut { inner, advertised, bound: Address::new(host, listener.bind.port) })
}

/// Connects to this broker at the address that it listens on. A broker in a container often cannot reach its advertised address.
#[derive(Debug)]
struct Shortcut {
    inner: Arc<dyn Connector>,
    advertised: Address,
    bound: Address,
}

impl Connector for Shortcut {
    fn connect(&self, address: &Address) -> BoxFuture<'static, io::Result<Stream>> {
        self.inner.connect(if *address == self.advertised { &self.bound } else { address })
    }
}
