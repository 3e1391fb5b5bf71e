//! Sessions: the connections over which the console sends a user's requests.
//!
//! The console is a Kafka client. It connects to the inter-broker listeners with the broker's
//! credentials, and switches each connection to the user's principal and address before it uses
//! it. ACLs, quotas and the audit log therefore apply as they do to any client
//! (docs/decisions/console.md). Without an authorizer, users have no principal,
//! and the connections stay the broker's.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::Duration;

use client::Cluster;
use http_server::Allowance;
use parking_lot::Mutex;
use protocol::impersonation::Impersonation;
use server::Broker;
use server::scheduling::Reservation;
use server::telemetry::choices::MemoryCategory;

/// The client id of all sessions.
pub(crate) const CLIENT_ID: &str = "sapwood-console";
/// Limits the file descriptors of idle sessions; a user without one connects again. A session has
/// at most two connections to each broker, and a third one to this broker.
const SESSIONS_MAX: usize = 16;
/// The reservation for the buffers and the metadata of a session.
const SESSION_BYTES: usize = 256 << 10;
/// The time for which a session is reused.
const LIFETIME: Duration = Duration::from_secs(60);
/// The time for which a page retries a request that has failed.
const RETRY_TIME: Duration = Duration::from_millis(400);
/// The time limit for a change, and for the response to any request.
pub(crate) const CHANGE_TIME: Duration = Duration::from_secs(10);
/// The time limit for a fetch of a long search. A quota may delay the fetch, or its partition may
/// need a new leader.
const SEARCH_TIME: Duration = Duration::from_secs(30);

/// The sessions of recent users, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Sessions(Mutex<VecDeque<Session>>);

#[derive(Debug)]
struct Session {
    user: Impersonation,
    cluster: Cluster,
    reservation: Reservation,
}

impl Sessions {
    /// Returns the connections with which a user reads. Pages share them, so that they need not log
    /// in to every broker again.
    pub(crate) fn for_reading(self: &Arc<Self>, broker: &Broker, user: &Impersonation) -> Cluster {
        let mut sessions = self.0.lock();
        sessions.retain(|session| session.reservation.memory_pool().can_retain(0));
        if let Some(session) = sessions.iter().find(|session| session.user == *user) {
            return session.cluster.clone();
        }
        let cluster = connect(broker, user, RETRY_TIME, CHANGE_TIME);
        let reservation = Allowance::of(broker, user)
            .memory_pool()
            .try_retain(MemoryCategory::Sessions, SESSION_BYTES);
        let Some(reservation) = reservation else { return cluster };
        if sessions.len() == SESSIONS_MAX {
            sessions.pop_front();
        }
        sessions.push_back(Session { user: user.clone(), cluster: cluster.clone(), reservation });
        tokio::spawn(expire(Arc::downgrade(self), user.clone()));
        cluster
    }
}

/// Drops a session after its lifetime. Its connections close when the last page that uses them is
/// done.
async fn expire(sessions: Weak<Sessions>, user: Impersonation) {
    tokio::time::sleep(LIFETIME).await;
    if let Some(sessions) = sessions.upgrade() {
        sessions.0.lock().retain(|session| session.user != user);
    }
}

/// Returns connections for one change. They are not shared, because a change that waits for the
/// controller would block other requests.
pub(crate) fn for_changing(broker: &Broker, user: &Impersonation) -> Cluster {
    connect(broker, user, CHANGE_TIME / 2, CHANGE_TIME)
}

/// Returns connections for one long search. They are not shared, because its fetches would delay
/// those of the user's pages.
pub(crate) fn for_searching(broker: &Broker, user: &Impersonation) -> Cluster {
    connect(broker, user, SEARCH_TIME, SEARCH_TIME)
}

fn connect(
    broker: &Broker,
    user: &Impersonation,
    retry_time: Duration,
    response_time: Duration,
) -> Cluster {
    let mut options = broker.node().client_options(CLIENT_ID);
    options.operation_timeout = retry_time;
    options.connection.request_timeout = response_time;
    options.connection.impersonation = broker.authorizer().map(|_| user.clone());
    Cluster::lazily(options)
}
