//! A connection: one TCP stream to one broker, with many requests in flight.
//!
//! ```text
//! send ──► [size] ──► queue ──► writer task ──► socket
//!                       │                          │
//!                       └── waiting (in order) ◄── reader task ──► the caller's response
//! ```
//!
//! Kafka answers the requests of a connection in the order in which they were sent, so the pending
//! requests form a queue. A response that does not match the head of the queue is a protocol error
//! and ends the connection, so that no caller gets the wrong response. A request enters this queue
//! and the writer's queue under one lock, so both have the same order.
//!
//! When a connection ends, all pending callers get the same error, and later calls fail
//! immediately. A request that times out also ends it, since the requests behind it would be stuck
//! too.
//!
//! [`crate::cluster`] handles reconnecting, and the stream handles TLS ([`crate::tls`]).

mod exchange;
pub mod handshake;
mod io_error;
mod reader;
mod writer;

use std::collections::VecDeque;
use std::fmt;
use std::future::Future;
use std::sync::atomic::{AtomicI32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use protocol::StrBytes;
use protocol::denial::MissingPermission;
use protocol::impersonation::Impersonation;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::task::AbortHandle;
use tokio::time::Instant;

use crate::address::Address;
use crate::boxed;
use crate::error::Error;
use crate::platform::{Connector, Stream};
use crate::sasl::{self, Login};
use crate::wire;

pub use crate::wire::{Call, supported as supported_versions};
pub use handshake::Versions;
pub(crate) use handshake::api_versions_request;
use io_error::describe;

/// Options for a connection.
#[derive(Clone, Debug)]
pub struct ConnectionOptions {
    /// The client id for the broker's logs, quotas and metrics (`client.id`).
    pub client_id: StrBytes,
    /// The time limit for connecting, including the handshake.
    pub connect_timeout: Duration,
    /// The time limit for a response (`request.timeout.ms`), in addition to the time that a request
    /// asks the broker to wait.
    pub request_timeout: Duration,
    /// The limit on the total size of unanswered requests, in bytes. Above it, `send` waits.
    pub in_flight_bytes_max: usize,
    /// The maximum size of a response.
    pub frame_bytes_max: usize,
    /// The credentials, if the broker requires authentication.
    pub login: Option<Login>,
    /// The user to continue as after the login. Only Sapwood supports this, for super users.
    pub impersonation: Option<Impersonation>,
    /// A function that gets the permission which a denied request lacked. Only Sapwood reports it.
    pub on_denial: Option<fn(MissingPermission)>,
}

impl Default for ConnectionOptions {
    fn default() -> Self {
        Self {
            client_id: StrBytes::from_static_str("sapwood"),
            connect_timeout: Duration::from_secs(10),
            request_timeout: Duration::from_secs(30),
            in_flight_bytes_max: 32 << 20,
            frame_bytes_max: 256 << 20,
            login: None,
            impersonation: None,
            on_denial: None,
        }
    }
}

/// The fraction of a SASL session's lifetime after which its connection is replaced.
const USABLE_LIFETIME: f64 = 0.8;

/// A handle to a connection. Clones share it. It closes when the last handle and the last pending
/// response are gone.
#[derive(Clone)]
pub struct Connection {
    shared: Arc<Shared>,
    versions: Arc<Versions>,
    /// The time at which to replace the connection, because its SASL session expires soon.
    replace_at: Option<Instant>,
}

/// The state shared by the handles and the two tasks.
struct Shared {
    address: Address,
    options: ConnectionOptions,
    capacity: Arc<Semaphore>,
    correlation: AtomicI32,
    pipeline: Mutex<Pipeline>,
    last_received: LastReceived,
    /// The writer task and the reader task. They only hold weak references to this state.
    tasks: OnceLock<[AbortHandle; 2]>,
}

/// The time at which a connection last received bytes. It does not keep the connection open.
#[derive(Clone, Debug)]
pub struct LastReceived(Arc<Mutex<Instant>>);

impl LastReceived {
    /// Returns that time, or the time at which the connection was opened.
    pub fn get(&self) -> Instant {
        *self.0.lock()
    }
}

/// The requests in flight. Both queues are filled under one lock, so they have the same order.
struct Pipeline {
    /// The queue to the writer; `None` once the connection has ended.
    queue: Option<mpsc::UnboundedSender<Outgoing>>,
    /// The requests that await a response, oldest first.
    waiting: VecDeque<Waiting>,
    /// The reason why the connection ended.
    ended: Option<Error>,
}

/// A request to write to the socket.
struct Outgoing {
    chunks: Vec<Bytes>,
    /// For requests without a response: the channel to notify when the bytes are written, and their
    /// share of `in_flight_bytes_max`.
    unanswered: Option<(oneshot::Sender<()>, OwnedSemaphorePermit)>,
}

/// A request that awaits its response.
struct Waiting {
    correlation: i32,
    reply: oneshot::Sender<Result<Bytes, Error>>,
    _permit: OwnedSemaphorePermit,
}

impl Connection {
    /// Connects to `address`, negotiates versions, and authenticates if configured.
    #[boxed]
    pub async fn connect(
        connector: &dyn Connector,
        address: &Address,
        options: &ConnectionOptions,
    ) -> Result<Self, Error> {
        let limit = options.connect_timeout;
        let connecting = async {
            let stream = connector.connect(address).await.map_err(|error| Error::Unreachable {
                address: address.to_string(),
                cause: describe(&error),
            })?;
            Self::over(stream, address.clone(), options.clone()).await
        };
        match tokio::time::timeout(limit, connecting).await {
            Ok(result) => result,
            Err(_) => {
                Err(Error::TimedOut { operation: format!("connecting to {address}"), after: limit })
            }
        }
    }

    /// Creates a connection over an open stream. `address` only identifies the peer in errors.
    #[boxed]
    pub async fn over(
        stream: Stream,
        address: Address,
        options: ConnectionOptions,
    ) -> Result<Self, Error> {
        let mut connection = Self::raw(stream, address, options);
        connection.versions = Arc::new(handshake::negotiate(&connection).await?);
        if let Some(login) = connection.shared.options.login.clone() {
            let lifetime = sasl::log_in(&connection, &login).await?;
            connection.replace_at =
                lifetime.map(|lifetime| Instant::now() + lifetime.mul_f64(USABLE_LIFETIME));
        }
        handshake::impersonate(&connection).await?;
        Ok(connection)
    }

    /// Like [`Connection::over`], but without a handshake: for [`Connection::exchange`] only.
    pub fn raw(stream: Stream, address: Address, options: ConnectionOptions) -> Self {
        let (queue, outgoing) = mpsc::unbounded_channel();
        let shared = Arc::new(Shared {
            address,
            capacity: Arc::new(Semaphore::new(options.in_flight_bytes_max)),
            options,
            correlation: AtomicI32::new(0),
            pipeline: Mutex::new(Pipeline {
                queue: Some(queue),
                waiting: VecDeque::new(),
                ended: None,
            }),
            last_received: LastReceived(Arc::new(Mutex::new(Instant::now()))),
            tasks: OnceLock::new(),
        });
        let writer = tokio::spawn(writer::run(stream.writer, outgoing, Arc::downgrade(&shared)));
        let frame_max = shared.options.frame_bytes_max;
        let reader = tokio::spawn(reader::run(stream.reader, frame_max, Arc::downgrade(&shared)));
        let _ = shared.tasks.set([writer.abort_handle(), reader.abort_handle()]);
        Self { shared, versions: Arc::default(), replace_at: None }
    }

    /// The address of the peer.
    pub fn address(&self) -> &Address {
        &self.shared.address
    }

    /// The API versions that the peer supports.
    pub fn versions(&self) -> &Versions {
        &self.versions
    }

    /// Returns a handle that shows whether a response that takes long is still arriving.
    pub fn last_received(&self) -> LastReceived {
        self.shared.last_received.clone()
    }

    /// Returns why the connection has ended, or `None` if it is open.
    pub fn ended(&self) -> Option<Error> {
        self.shared.pipeline.lock().ended.clone()
    }

    /// Returns whether the connection must be replaced for new requests, because it has ended or
    /// its SASL session expires soon. Pending requests continue.
    pub fn needs_replacement(&self) -> bool {
        self.replace_at.is_some_and(|until| until <= Instant::now()) || self.ended().is_some()
    }

    /// Sends a request in the highest version that both sides support, and waits for the response.
    pub async fn call<R: Call>(&self, request: &R) -> Result<R::Response, Error> {
        let version = self.versions.pick(R::KEY, self.address())?;
        self.send(request, version, Duration::ZERO).await?.await
    }

    /// Queues a request. Requests of one caller are sent in the order in which these calls return.
    /// The response is a separate future, so more requests can be sent before it arrives. Dropping
    /// that future discards the response, not the request. `broker_wait` is the time that the
    /// request asks the broker to wait.
    pub async fn send<R: Call>(
        &self,
        request: &R,
        version: i16,
        broker_wait: Duration,
    ) -> Result<impl Future<Output = Result<R::Response, Error>> + Send + use<R>, Error> {
        let (correlation, chunks) = self.encode(request, version)?;
        let permit = self.acquire_capacity(&chunks).await?;
        let (reply, answered) = oneshot::channel();
        let waiting = Waiting { correlation, reply, _permit: permit };
        self.shared.enqueue(Outgoing { chunks, unanswered: None }, Some(waiting))?;

        let shared = Arc::clone(&self.shared);
        Ok(async move {
            let frame = shared.wait(answered, broker_wait, R::KEY).await?;
            if let Some(on_denial) = shared.options.on_denial
                && let Some(missing) = MissingPermission::of_response(R::KEY, version, &frame)
            {
                on_denial(missing);
            }
            wire::decode::<R>(version, frame).map_err(|cause| Error::Malformed {
                address: shared.address.clone(),
                cause: format!("invalid {:?} v{version} response: {cause}", R::KEY),
            })
        })
    }

    /// Like [`Connection::send`], for a request without a response (Produce with acks=0). The
    /// future completes when the bytes have been written to the socket.
    pub async fn send_unanswered<R: Call>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<impl Future<Output = Result<(), Error>> + Send + use<R>, Error> {
        let (_, chunks) = self.encode(request, version)?;
        let permit = self.acquire_capacity(&chunks).await?;
        let (written, flushed) = oneshot::channel();
        self.shared.enqueue(Outgoing { chunks, unanswered: Some((written, permit)) }, None)?;
        let shared = Arc::clone(&self.shared);
        Ok(async move { flushed.await.map_err(|_| shared.why_ended()) })
    }

    fn next_correlation(&self) -> i32 {
        // Wraps after 2^31 requests. An id only has to be unique among the requests in flight.
        self.shared.correlation.fetch_add(1, Ordering::Relaxed) & i32::MAX
    }

    fn encode<R: Call>(&self, request: &R, version: i16) -> Result<(i32, Vec<Bytes>), Error> {
        let correlation = self.next_correlation();
        let client_id = &self.shared.options.client_id;
        let chunks = wire::encode(request, version, correlation, client_id).map_err(|cause| {
            let api = R::KEY;
            Error::Invalid(format!("cannot encode the request as {api:?} v{version}: {cause}"))
        })?;
        Ok((correlation, chunks))
    }

    /// Waits until these bytes fit within `in_flight_bytes_max`. A request larger than the limit
    /// waits until no other is in flight.
    async fn acquire_capacity(&self, chunks: &[Bytes]) -> Result<OwnedSemaphorePermit, Error> {
        let bytes: usize = chunks.iter().map(Bytes::len).sum();
        let permits = bytes.min(self.shared.options.in_flight_bytes_max);
        let permits = u32::try_from(permits).unwrap_or(u32::MAX);
        let permit = Arc::clone(&self.shared.capacity).acquire_many_owned(permits);
        let after = self.shared.options.request_timeout;
        match tokio::time::timeout(after, permit).await {
            Ok(permit) => permit.map_err(|_| self.shared.why_ended()),
            // No response has arrived for a whole request timeout. Report it here, since no other
            // caller may be waiting.
            Err(_) => {
                let operation = format!("waiting for a response from {}", self.shared.address);
                let error = Error::TimedOut { operation, after };
                self.shared.end(&error);
                Err(error)
            }
        }
    }
}

impl Shared {
    /// Puts a request into both queues, or returns the error that ended the connection.
    fn enqueue(&self, outgoing: Outgoing, waiting: Option<Waiting>) -> Result<(), Error> {
        let mut pipeline = self.pipeline.lock();
        let sent = pipeline.queue.as_ref().is_some_and(|queue| queue.send(outgoing).is_ok());
        if !sent {
            return Err(pipeline.ended.clone().unwrap_or(Error::Closed));
        }
        pipeline.waiting.extend(waiting);
        Ok(())
    }

    /// Waits for a response. Ends the connection if it does not arrive in time.
    async fn wait(
        &self,
        answered: oneshot::Receiver<Result<Bytes, Error>>,
        broker_wait: Duration,
        api: impl fmt::Debug,
    ) -> Result<Bytes, Error> {
        let after = self.options.request_timeout + broker_wait;
        match tokio::time::timeout(after, answered).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err(self.why_ended()),
            Err(_) => {
                let operation = format!("waiting for {} to answer {api:?}", self.address);
                let error = Error::TimedOut { operation, after };
                self.end(&error);
                Err(error)
            }
        }
    }

    /// Delivers a frame to the oldest pending request.
    fn complete_request(&self, frame: Bytes) -> Result<(), Error> {
        let malformed = |cause: String| Error::Malformed { address: self.address.clone(), cause };
        let Some(id) = frame.first_chunk().map(|bytes| i32::from_be_bytes(*bytes)) else {
            return Err(malformed(format!("a response of {} bytes", frame.len())));
        };
        let head = self.pipeline.lock().waiting.pop_front();
        match head {
            Some(head) if head.correlation == id => {
                // The caller may have stopped waiting, so an error does not matter.
                let _ = head.reply.send(Ok(frame));
                Ok(())
            }
            Some(head) => {
                let error =
                    malformed(format!("received response {id} instead of {}", head.correlation));
                let _ = head.reply.send(Err(error.clone()));
                Err(error)
            }
            None => Err(malformed(format!("received response {id} without a request"))),
        }
    }

    /// Ends the connection for all callers. Only the first error is kept.
    fn end(&self, error: &Error) {
        let waiting = {
            let mut pipeline = self.pipeline.lock();
            if pipeline.ended.is_some() {
                return;
            }
            pipeline.ended = Some(error.clone());
            pipeline.queue = None;
            std::mem::take(&mut pipeline.waiting)
        };
        self.capacity.close();
        self.stop_tasks();
        for request in waiting {
            let _ = request.reply.send(Err(error.clone()));
        }
    }

    /// Aborts both tasks, which closes the socket.
    fn stop_tasks(&self) {
        if let Some(tasks) = self.tasks.get() {
            for task in tasks {
                task.abort();
            }
        }
    }

    fn why_ended(&self) -> Error {
        self.pipeline.lock().ended.clone().unwrap_or(Error::Closed)
    }

    fn disconnected(&self, cause: impl fmt::Display) -> Error {
        Error::Disconnected { address: self.address.clone(), cause: cause.to_string() }
    }
}

impl Drop for Shared {
    /// Runs when the last handle and the last pending response are gone.
    fn drop(&mut self) {
        self.stop_tasks();
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pipeline = self.shared.pipeline.lock();
        f.debug_struct("Connection")
            .field("address", &self.shared.address)
            .field("waiting", &pipeline.waiting.len())
            .field("ended", &pipeline.ended)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
