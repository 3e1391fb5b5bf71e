//! The handler: a session on one connection, and its requests.
//!
//! Clients rely on two rules for the order of events. An event comes before any response that shows
//! its change, and after the response that has set its watch. A read therefore collects the pending
//! events under the same lock that it reads under, and later events wait until its response has
//! been written.

mod read;
mod write;

use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use protocol::zookeeper::{Code, Handshake, Request, Response, Stat};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::admin::NewTopicConfig;
use super::peer::Peer;
use super::service::{REQUEST_TIME, Service};
use super::state::State;
use crate::zookeeper::tree::{
    Change, Command, ConnectionId, Data, Expiry, Failure, Outcome, SessionId, WatchKind, path,
};

/// The shortest and the longest session timeout, in milliseconds. They are ZooKeeper's defaults.
const TIMEOUT_MS: (u16, u16) = (4_000, 40_000);

/// The body of a response, and the statistics that follow it.
type Reply = (Response, Option<Stat>);

/// Handles the requests of one ZooKeeper session on one connection.
#[derive(Debug)]
pub(super) struct Handler<'a> {
    /// The frames to send, in order.
    pub(super) output: Vec<u8>,
    /// The session timeout.
    pub(super) timeout: Duration,
    /// Signals that there are events to collect.
    pub(super) wake: Arc<Notify>,
    service: &'a Service,
    peer: &'a Peer,
    session: SessionId,
    connection: ConnectionId,
    /// The generation of the store that the watches belong to.
    generation: u64,
    /// The time at which the last renewal of the session was sent.
    renewed: Instant,
    chroot: String,
    new_topic: Option<NewTopicConfig>,
}

impl<'a> Handler<'a> {
    /// Opens or resumes a session. This goes through the log, so the broker then has every change
    /// that the client has seen elsewhere.
    pub(super) async fn attach(
        service: &'a Service,
        peer: &'a Peer,
        handshake: &Handshake<'_>,
    ) -> Result<Self, Failure> {
        let random = &service.broker.platform().random;
        let connection = ConnectionId(random.seed());
        let fresh = random.uuid().into_bytes();
        let password = if handshake.session == 0 { fresh.as_slice() } else { handshake.password };
        let secret = Data(digest(&SHA256, password).as_ref().to_vec());
        let command = if handshake.session == 0 {
            let wanted = u16::try_from(handshake.timeout_ms.max(0)).unwrap_or(u16::MAX);
            let timeout_ms = wanted.clamp(TIMEOUT_MS.0, TIMEOUT_MS.1);
            Command::Open { connection, address: peer.address.to_string(), secret, timeout_ms }
        } else {
            Command::Resume { session: SessionId(handshake.session), connection, secret }
        };
        service.create_log().await?;
        let renewed = Instant::now();
        let Outcome::Session { id, timeout_ms } = service.submit(command, REQUEST_TIME).await?
        else {
            return Err(Failure::SessionLost);
        };
        let granted =
            Handshake { timeout_ms: timeout_ms.into(), session: id.0, password, ..*handshake };
        let wake = Arc::new(Notify::new());
        let mut state = service.state();
        state.connections.insert(connection, Arc::clone(&wake));
        Ok(Self {
            output: granted.to_response(),
            timeout: Duration::from_millis(timeout_ms.into()),
            wake,
            service,
            peer,
            session: id,
            connection,
            generation: state.generation,
            renewed,
            chroot: service.broker.config().zookeeper.zookeeper_chroot.clone(),
            new_topic: None,
        })
    }

    /// Appends the response to a request to the output. After an error, the connection must be
    /// closed.
    pub(super) async fn handle(&mut self, xid: i32, request: Request<'_>) -> Result<(), Failure> {
        // Pings wait for renewals too, so a client notices that its broker is isolated before the
        // others end its session.
        if self.renewed.elapsed() >= Expiry::renewal_interval(self.timeout) {
            self.renewed = Instant::now();
            self.change(Change::Renew).await?;
        }
        let mut zxid = self.collect_events()?;
        let (response, stat) = match self.dispatch(request).await {
            Ok(reply) => reply,
            Err(Failure::Code(code)) => (Response::Error(code), None),
            Err(Failure::Refused(code, reason)) => {
                self.service.report(self.peer.address, &reason);
                (Response::Error(code), None)
            }
            Err(fatal) => return Err(fatal),
        };
        zxid = stat.map_or(zxid, |stat| zxid.max(stat.mzxid).max(stat.pzxid));
        self.output.extend(response.encode(xid, zxid, stat));
        Ok(())
    }

    /// Appends the pending events to the output. Returns the last transaction whose events have
    /// been collected.
    pub(super) fn collect_events(&mut self) -> Result<i64, Failure> {
        let service = self.service;
        let mut state = service.state();
        self.collect_from(&mut state)?;
        Ok(state.store.zxid())
    }

    /// Returns the size of its watches.
    pub(super) fn watch_bytes(&self) -> usize {
        self.service.state().watches.bytes_of(self.connection)
    }

    fn collect_from(&mut self, state: &mut State) -> Result<(), Failure> {
        let is_attached = state.store.is_attached(self.session, self.connection);
        if !is_attached || state.generation != self.generation {
            return Err(Failure::SessionLost);
        }
        for event in state.watches.take_events(self.connection) {
            self.output.extend(event.encode());
        }
        Ok(())
    }

    async fn dispatch(&mut self, request: Request<'_>) -> Result<Reply, Failure> {
        Ok(match request {
            Request::Exists { path, watch } => {
                let view = self.read(path, watch.then_some(WatchKind::Data), true).await?;
                (Response::Empty, Some(view.stat()))
            }
            Request::GetData { path, watch } => {
                let view = self.read(path, watch.then_some(WatchKind::Data), false).await?;
                let stat = view.stat();
                (Response::Data(view.data), Some(stat))
            }
            Request::GetChildren { path, watch, with_stat } => {
                let view = self.read(path, watch.then_some(WatchKind::Children), false).await?;
                let stat = with_stat.then(|| view.stat());
                (Response::Children(view.children), stat)
            }
            Request::GetAcl { path } => {
                (Response::OpenAcl, Some(self.read(path, None, false).await?.stat()))
            }
            Request::SetWatches { zxid, data, exists, children } => {
                self.restore_watches(zxid, &data, &exists, &children)?;
                (Response::Empty, None)
            }
            Request::Create { path, data, mode, with_stat } => {
                let (path, stat) = self.create(path, data, mode).await?;
                (Response::Path(path), with_stat.then_some(stat))
            }
            Request::SetData { path, data, version } => {
                (Response::Empty, Some(self.set_data(path, data, version).await?))
            }
            Request::Delete { path, version } => {
                self.delete(path, version).await?;
                (Response::Empty, None)
            }
            Request::Sync { path } => {
                self.service.submit(Command::Sync, REQUEST_TIME).await?;
                (Response::Path(path.to_owned()), None)
            }
            Request::Ping => (Response::Empty, None),
            Request::Close => {
                self.change(Change::Close).await?;
                (Response::Empty, None)
            }
            Request::Unsupported { op } => {
                let reason = format!("ZooKeeper's operation {op} is not supported");
                return Err(Failure::Refused(Code::Unimplemented, reason));
            }
        })
    }

    /// Makes a change through the log.
    async fn change(&self, change: Change) -> Result<Outcome, Failure> {
        let command =
            Command::Change { session: self.session, connection: self.connection, change };
        self.service.submit(command, REQUEST_TIME).await
    }

    /// Checks a path and the permission for it, and returns it without the chroot.
    fn resolve<'p>(&self, client_path: &'p str, is_change: bool) -> Result<&'p str, Failure> {
        path::check(client_path)?;
        let path = path::without_chroot(client_path, &self.chroot);
        let names = path::names(path);
        if let Some((operation, resource, name)) = path::permission(&names, is_change) {
            let permissions = self.peer.permissions(&self.service.broker);
            permissions.require(operation, resource, &name).map_err(|_| Code::NoAuth)?;
        }
        if matches!(*names, ["admin"] | ["admin", "reassign_partitions"]) {
            // The search for reassignments visits every partition, even if it finds none.
            self.peer.add_bytes(self.service.broker.image().topics().partition_count());
        }
        Ok(path)
    }
}

impl Drop for Handler<'_> {
    fn drop(&mut self) {
        let mut state = self.service.state();
        state.connections.remove(&self.connection);
        state.watches.forget(self.connection);
    }
}
