//! A connection: requests in, responses out, in the order of the requests.
//!
//! One task drives one connection. It is a loop of three steps: move finished responses to the
//! outbox, write what the socket accepts, read and dispatch new requests. The *ordered* part of a
//! request (decode, authorize, append) runs inside the loop, in order of arrival and on the same
//! thread. While a request then waits (for a sync, for replicas, or in a long poll), later requests
//! are processed. The responses still leave in order.
//!
//! # Limits
//!
//! - A request larger than `socket.request.max.bytes` closes the connection before memory is
//!   reserved for it.
//! - The tenant reserves memory for the whole of a large request before it is read, for any request
//!   before it is decoded, and for a response until it is sent ([`ConnectionMemory`]). Without
//!   headroom, the connection pauses, and no deadline runs meanwhile except that of a login.
//! - A large request that arrives too slowly ([`PartialRequest`]) closes its connection if another
//!   tenant waits for headroom.
//! - A response that may be far larger than its request is kept only if the tenant has headroom for
//!   it ([`Query`]).
//! - Reading also pauses at [`IN_FLIGHT_MAX`] unanswered requests or [`OUTBOX_MAX`] unsent bytes.
//! - A response that is unsent after [`CHECK_INTERVAL`] is copied to the heap, so that a client
//!   cannot keep deleted files on the disk. If it is large, has no permit, and its tenant's other
//!   responses had taken all headroom before, the connection is closed instead.
//! - A connection beyond a limit on connections serves only the admin commands of `sapwood`.
//! - An idle connection is closed after `connections.max.idle.ms`, as in Kafka, unless its share
//!   session holds locks. A connection without a first request, or with a half-sent one, has a
//!   shorter deadline only while connection slots are scarce. So has one that holds memory beyond
//!   its tenant's headroom.

mod buffer;
mod periodic_check;

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{BufMut, Bytes};
use protocol::frame::FrameDecoder;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio::time::{Instant, Sleep};

pub(crate) use super::closed::Closed;
use super::connection_memory::{ALLOWANCE, ConnectionMemory, SMALL_ALLOWANCE};
use super::in_flight::InFlight;
pub(crate) use super::limits::Limits;
use super::outbox::Outbox;
use super::partial_request::{BYTES_PER_SECOND_MIN, PartialRequest};
use super::permit::ConnectionPermit;
use super::query::Query;
pub(crate) use super::requests::RequestHandler;
use platform::watch;

use crate::api::RawResponse;
use crate::api::cost::{self, Growth};
use crate::scheduling::MemoryPool;
use crate::telemetry::ListenerMetrics;

/// The maximum number of requests of one connection that may wait for their responses.
pub(crate) const IN_FLIGHT_MAX: usize = 256;

/// The number of unsent response bytes at which a connection stops reading requests.
const OUTBOX_MAX: usize = 1 << 20;

/// The usual size of a receive buffer, which needs no reservation.
const SMALL_BUFFER: usize = 16 << 10;

/// The size up to which a request is measured only while it is decoded, which spares a second pass.
const SMALL_REQUEST: usize = 4 << 10;

/// A request is copied out of a large buffer that is this many times its size, because it would
/// keep all of it alive.
const BUFFER_SHARE_MIN: usize = 16;

/// The interval at which a connection that holds responses or a reservation is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The maximum time that a connection is served while others wait for the same thread. Without this
/// limit, a busy connection would hold the thread for a tenth of a second.
const TIME_SLICE: Duration = Duration::from_micros(300);

/// The connection of one client, over any bidirectional byte stream.
pub(crate) struct Connection<S> {
    stream: S,
    requests: Box<dyn RequestHandler + Send>,
    limits: Limits,
    frames: FrameDecoder,
    permit: ConnectionPermit,
    memory: ConnectionMemory,
    /// The size of the receive buffer that the tenant has been granted.
    buffer_bytes: usize,
    /// The large request that is arriving, once its headroom is reserved.
    partial_request: Option<PartialRequest>,
    /// True while the next request has no headroom.
    is_paused: bool,
    /// A complete request that waits for headroom, and its cost.
    delayed: Option<(Bytes, usize)>,
    query: Query,
    /// The time of the next periodic check, while the connection holds responses or a reservation.
    check_at: Option<Instant>,
    /// The time at which this connection must yield to others.
    time_slice_ends_at: Instant,
    /// The responses to earlier requests, in their order.
    in_flight: InFlight,
    outbox: Outbox,
    /// True if a whole request has arrived.
    has_sent_request: bool,
    /// The last activity of the client: it connected, sent bytes, or accepted response bytes.
    active_at: Instant,
    /// The deadline for the first request, or for one that has partly arrived. Once the client has
    /// authenticated, it only applies while connection slots or memory are scarce.
    request_due: Option<Instant>,
    /// The time at which a large buffer that is kept for the next request is released.
    kept_until: Option<Instant>,
    timer: Pin<Box<Sleep>>,
    /// The reason to close the connection once all earlier responses are sent.
    refusal: Option<Closed>,
    metrics: Arc<ListenerMetrics>,
    /// Becomes true when the broker stops.
    shutdown: watch::Receiver<bool>,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    pub(crate) fn new(
        stream: S,
        requests: Box<dyn RequestHandler + Send>,
        limits: Limits,
        permit: ConnectionPermit,
        login_pool: MemoryPool,
        metrics: Arc<ListenerMetrics>,
        shutdown: watch::Receiver<bool>,
    ) -> Self {
        let now = Instant::now();
        let due = now + limits.first_request;
        let allowance = if permit.has_full_allowance() { ALLOWANCE } else { SMALL_ALLOWANCE };
        let frame_limits = limits.frames(requests.is_authenticated());
        let frames = FrameDecoder::with_initial_capacity(frame_limits, SMALL_BUFFER.min(allowance));
        Self {
            stream,
            requests,
            limits,
            frames,
            permit,
            memory: ConnectionMemory::new(login_pool, allowance),
            buffer_bytes: 0,
            partial_request: None,
            is_paused: false,
            delayed: None,
            query: Query::default(),
            check_at: None,
            time_slice_ends_at: now,
            in_flight: InFlight::default(),
            outbox: Outbox::default(),
            has_sent_request: false,
            active_at: now,
            request_due: Some(due),
            kept_until: None,
            timer: Box::pin(tokio::time::sleep_until(due.min(now + limits.idle))),
            refusal: None,
            metrics,
            shutdown,
        }
    }

    /// Serves the client until the connection ends, and returns the reason.
    pub(crate) async fn serve(mut self) -> Closed {
        let mut shutdown = self.shutdown.clone();
        let stopping = shutdown.wait_for(|stop| *stop);
        let mut stopping = pin!(stopping);
        let poll = |cx: &mut Context<'_>| {
            if self.refusal.is_none() && stopping.as_mut().poll(cx).is_ready() {
                self.refusal = Some(Closed::Shutdown);
            }
            self.poll_drive(cx)
        };
        let closed = poll_fn(poll).await;
        if let Closed::Handshake(reason) = &closed {
            self.requests.audit_failed_handshake(reason);
        }
        // TLS must send close_notify, or the client cannot know that it has read
        // everything. The broker does not wait for a client that does not read.
        let closing = poll_fn(|cx| Poll::Ready(Pin::new(&mut self.stream).poll_shutdown(cx)));
        let _ = closing.await;
        closed
    }

    fn poll_drive(&mut self, cx: &mut Context<'_>) -> Poll<Closed> {
        self.time_slice_ends_at = Instant::now() + TIME_SLICE;
        loop {
            if self.active_at > self.time_slice_ends_at {
                cx.waker().wake_by_ref();
                // A client that never stops sending must not escape the periodic check.
                return self.poll_timer(cx);
            }
            let is_full = !self.in_flight.is_empty() && self.collect_responses(cx);
            let unsent = self.outbox.len();
            let flushed = self.outbox.poll_flush(&mut self.stream, cx);
            let sent = unsent - self.outbox.len();
            self.metrics.bytes_sent.add(sent as u64);
            if sent > 0 {
                // A client that reads, however slowly, is not idle.
                self.active_at = Instant::now();
            }
            self.update_reservations();
            match flushed {
                Poll::Ready(Err(error)) => return Poll::Ready(error.into()),
                // The outbox is no longer full. Collect the remaining responses now: those that
                // are already complete will not wake this task.
                Poll::Ready(Ok(())) if is_full => continue,
                Poll::Ready(Ok(())) | Poll::Pending => {}
            }
            if self.refusal.is_some() && !self.is_busy() {
                return Poll::Ready(self.refusal.take().expect("just seen"));
            }
            if !self.may_read() {
                return self.poll_timer(cx);
            }
            match self.poll_receive(cx) {
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(closed)) if !self.is_busy() => {
                    return Poll::Ready(closed);
                }
                // Earlier requests still need their responses.
                Poll::Ready(Err(closed @ (Closed::Refused(_) | Closed::Frame(_)))) => {
                    self.refusal = Some(closed)
                }
                Poll::Ready(Err(closed)) => return Poll::Ready(closed),
                Poll::Pending => return self.poll_timer(cx),
            }
        }
    }

    fn may_read(&self) -> bool {
        self.refusal.is_none()
            && !self.in_flight.is_blocked()
            && !self.query.is_running()
            && self.in_flight.len() < IN_FLIGHT_MAX
            && self.outbox.len() < OUTBOX_MAX
    }

    /// Returns whether an earlier request or its response is still in progress.
    fn is_busy(&self) -> bool {
        !self.in_flight.is_empty() || !self.outbox.is_empty()
    }

    fn response_bytes(&self) -> usize {
        self.in_flight.response_bytes() + self.outbox.held_bytes()
    }

    /// Brings the reservations up to date.
    fn update_reservations(&mut self) {
        // A query keeps its headroom while it waits for its permit.
        let granted = self.delayed.as_ref().filter(|_| self.query.is_queued());
        let requests = self.buffer_bytes
            + self.in_flight.request_bytes()
            + granted.map_or(0, |(_, cost)| *cost);
        self.memory.update_reservations(requests, self.response_bytes(), &*self.requests);
    }

    /// Reserves this many bytes besides the requests in flight. If it returns `false`, either
    /// headroom or the end of those requests wakes `cx`.
    fn poll_headroom(&mut self, bytes: usize, cx: &mut Context<'_>) -> bool {
        let bytes = bytes + self.in_flight.request_bytes();
        let has_headroom = if self.is_busy() {
            // Even a small request must wait, because its handler may add a large cost afterwards.
            !self.memory.is_contended() && self.memory.try_grow(bytes, &*self.requests)
        } else {
            self.memory.poll_grow(bytes, &*self.requests, cx)
        };
        if !has_headroom {
            self.memory.record_pause();
        } else if self.is_paused {
            // The pause was not the client's fault, so its deadlines start again.
            self.active_at = Instant::now();
            if self.request_due.is_some() && self.requests.is_authenticated() {
                self.begin_request();
            }
        }
        self.is_paused = !has_headroom;
        has_headroom
    }

    /// Reserves the memory of a request, and returns what its response's size grows with. Returns
    /// `None` if it must wait; then `cx` is woken later.
    fn poll_start(
        &mut self,
        request: &Bytes,
        bytes: usize,
        cx: &mut Context<'_>,
    ) -> Option<Growth> {
        if !self.poll_headroom(bytes, cx) {
            self.query.release_permit();
            return None;
        }
        let growth = self.requests.growth(request);
        let may_start = match growth {
            Growth::Bounded => true,
            _ if !self.in_flight.is_empty() => false,
            Growth::WithMetadata => true,
            Growth::WithState => {
                self.query.poll_permit(self.memory.memory_pool(&*self.requests), cx).is_ready()
            }
        };
        may_start.then_some(growth)
    }

    /// Moves finished responses from the front of the queue to the outbox. Returns `true` if a full
    /// outbox stopped it early.
    fn collect_responses(&mut self, cx: &mut Context<'_>) -> bool {
        while let Some(front) = self.in_flight.front_mut() {
            if self.outbox.len() >= OUTBOX_MAX {
                return true;
            }
            let mut complete = Vec::new();
            let next = match front {
                RawResponse::Ready(chunks) => {
                    complete = std::mem::take(chunks);
                    None
                }
                RawResponse::Waiting(future) => match future.as_mut().poll(cx) {
                    Poll::Ready(chunks) => Some(RawResponse::Ready(chunks)),
                    Poll::Pending => return false,
                },
                RawResponse::Running(future) => match future.as_mut().poll(cx) {
                    Poll::Ready(next) => Some(next),
                    Poll::Pending => return false,
                },
                RawResponse::Nothing => None,
                RawResponse::Close(reason) => {
                    self.refusal = Some(Closed::Refused(std::mem::take(reason)));
                    None
                }
            };
            match next {
                Some(next) => *front = next,
                None => {
                    self.in_flight.pop_front();
                    self.deliver(complete);
                    if let Some(permit) = self.requests.take_oversize_permit() {
                        self.outbox.hold(permit);
                    }
                    self.apply_throttle();
                }
            }
        }
        false
    }

    /// Moves a response to the outbox. If it answers a query and the tenant has no headroom for it,
    /// the query waits for that headroom instead.
    fn deliver(&mut self, response: Vec<Bytes>) {
        if let Some((request, cost)) = self.query.finish() {
            let size = response.iter().map(Bytes::len).sum::<usize>();
            let fits = size <= self.memory.allowance()
                || self.memory.is_overcommitted()
                || self.memory.try_grow(self.buffer_bytes + size, &*self.requests);
            if !fits {
                self.buffer_bytes = self.buffer_bytes.max(request.len());
                self.delayed = Some((request, cost.max(size)));
                return;
            }
        }
        for chunk in response {
            self.outbox.push(chunk);
        }
    }

    /// Reads once, and dispatches every request that is now complete. `Ready(Ok)` means that it
    /// made progress, and more may be possible.
    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Closed>> {
        let has_input = self.delayed.is_some() || self.frames.buffered() > 0;
        if has_input && self.dispatch_received(cx)? {
            return Poll::Ready(Ok(()));
        }
        if self.delayed.is_some() || !self.poll_buffer(cx) {
            return Poll::Pending;
        }
        let len_max = self.read_len_max();
        let read = pin!(self.stream.read_buf(&mut self.frames.space().limit(len_max))).poll(cx);
        match read {
            Poll::Ready(Ok(0)) if self.frames.buffered() == 0 => Poll::Ready(Err(Closed::ByPeer)),
            Poll::Ready(Ok(0)) => Poll::Ready(Err(Closed::Truncated)),
            Poll::Ready(Ok(bytes)) => {
                self.metrics.bytes_received.add(bytes as u64);
                self.active_at = Instant::now();
                if let Some(partial_request) = &mut self.partial_request {
                    partial_request.advance(bytes, self.active_at);
                }
                if let Some(due) = self.request_due.as_mut().filter(|_| self.has_sent_request) {
                    *due += Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND_MIN);
                }
                self.dispatch_received(cx)?;
                Poll::Ready(Ok(()))
            }
            Poll::Ready(Err(error)) => Poll::Ready(Err(error.into())),
            Poll::Pending => {
                self.release_idle_buffer();
                Poll::Pending
            }
        }
    }

    /// Passes every complete request to its handler. Returns whether there was one.
    fn dispatch_received(&mut self, cx: &mut Context<'_>) -> Result<bool, Closed> {
        let mut has_dispatched = false;
        while self.may_read() {
            let Some((request, cost)) = self.next_request()? else {
                let waits = self.frames.buffered() > 0;
                if waits && self.request_due.is_none() {
                    self.begin_request();
                }
                return Ok(has_dispatched);
            };
            if let Some(reserved_slot) = self.permit.reserved_slot()
                && !reserved_slot.serves(&request)
            {
                return Err(Closed::OverLimit);
            }
            if self.partial_request.take().is_some() {
                self.finish_large_request(cost);
            }
            let buffer_bytes = self.large_buffer_bytes();
            let Some(growth) = self.poll_start(&request, buffer_bytes + cost, cx) else {
                self.delayed = Some((request, cost));
                break;
            };
            self.buffer_bytes = buffer_bytes;
            has_dispatched = true;
            self.has_sent_request = true;
            let is_first_login =
                !self.requests.is_authenticated() && self.requests.memory_pool().is_none();
            let query = (growth != Growth::Bounded).then(|| request.clone());
            // The estimate for a small request is replaced by the cost that its handler has
            // measured.
            let is_estimate = query.is_none() && request.len() <= SMALL_REQUEST;
            let cost = if is_estimate { request.len() } else { cost };
            let response = self.requests.dispatch(request);
            let cost = cost.max(self.requests.take_cost());
            self.active_at = Instant::now();
            if self.requests.is_authenticated() {
                self.request_due = None;
                self.frames.set_limits(self.limits.frames(true));
                if is_first_login {
                    self.memory.switch_to_tenant_pool();
                }
            }
            match (response, query) {
                (response, Some(request)) => {
                    self.query.begin(request, cost);
                    self.in_flight.push(response, cost);
                    // A response without headroom must be dropped before other connections build
                    // theirs.
                    self.collect_responses(cx);
                }
                (RawResponse::Nothing, None) => {}
                (RawResponse::Close(reason), None) => return Err(Closed::Refused(reason)),
                (RawResponse::Ready(chunks), None) if self.in_flight.is_empty() => {
                    for chunk in chunks {
                        self.outbox.push(chunk);
                    }
                }
                (response, None) => self.in_flight.push(response, cost),
            }
            self.update_reservations();
            self.apply_throttle();
            if self.active_at > self.time_slice_ends_at {
                break;
            }
        }
        Ok(has_dispatched)
    }

    /// Returns the next complete request, and the memory that it needs.
    fn next_request(&mut self) -> Result<Option<(Bytes, usize)>, Closed> {
        if self.delayed.is_some() {
            return Ok(self.delayed.take());
        }
        let Some(mut request) = self.frames.take()? else { return Ok(None) };
        if self.buffer_bytes > ALLOWANCE.max(request.len() * BUFFER_SHARE_MIN) {
            request = Bytes::copy_from_slice(&request);
        }
        // Without its spare buffer, a connection ends its overcommit when this request ends.
        let is_spare = self.frames.reserved() > ALLOWANCE && self.frames.buffered() <= ALLOWANCE;
        if is_spare && self.memory.is_contended() {
            self.frames.shrink();
        }
        let is_small = request.len() <= SMALL_REQUEST;
        let cost = if is_small { cost::of_small_frame(&request) } else { cost::of_frame(&request) };
        Ok(Some((request, cost)))
    }

    /// Stops reading for a while if the client has exceeded a quota. Its responses are still sent
    /// meanwhile.
    fn apply_throttle(&mut self) {
        if let Some(throttle_time) = self.requests.take_throttle_time() {
            // A pause can last for minutes, and a stopping broker waits for everything in flight.
            let mut shutdown = self.shutdown.clone();
            let paused = RawResponse::Running(Box::pin(async move {
                drop(tokio::time::timeout(throttle_time, shutdown.wait_for(|stop| *stop)).await);
                RawResponse::Nothing
            }));
            self.in_flight.push(paused, 0);
        }
    }

    /// Starts the deadline of a request that has partly arrived. It only applies while connection
    /// slots or memory are scarce.
    fn begin_request(&mut self) {
        let due = self.active_at + self.limits.request;
        self.request_due = Some(due);
        if self.timer.deadline() > due {
            self.timer.as_mut().reset(due);
        }
    }

    /// Checks whether a deadline has passed. If not, sleeps until the next check.
    fn poll_timer(&mut self, cx: &mut Context<'_>) -> Poll<Closed> {
        self.schedule_check();
        while self.timer.as_mut().poll(cx).is_ready() {
            let now = Instant::now();
            let is_unused = self.frames.buffered() == 0 && self.delayed.is_none();
            if self.kept_until.is_some_and(|until| until <= now) && is_unused {
                self.release_buffer();
            }
            if self.check_at.take_if(|at| *at <= now).is_some()
                && let Err(closed) = self.periodic_check(now)
            {
                return Poll::Ready(closed);
            }
            match self.check_deadlines(now) {
                Ok(next_check) => {
                    let kept_until = self.kept_until.filter(|until| *until > now);
                    let others = kept_until.into_iter().chain(self.check_at);
                    self.timer.as_mut().reset(others.fold(next_check, Instant::min));
                }
                Err(closed) => return Poll::Ready(closed),
            }
        }
        Poll::Pending
    }

    /// Returns the time of the next check, or the reason why the connection must end now.
    fn check_deadlines(&self, now: Instant) -> Result<Instant, Closed> {
        let mut idle_at = self.active_at + self.limits.idle;
        if self.is_waiting() || (idle_at <= now && self.requests.holds_records()) {
            idle_at = now + self.limits.idle;
        }
        if idle_at <= now {
            return Err(Closed::Idle);
        }
        match self.request_due {
            None => Ok(idle_at),
            Some(due) if due > now => Ok(idle_at.min(due)),
            Some(_) if !self.requests.is_authenticated() => Err(Closed::AuthenticationTimeout),
            // The broker holds the request up: it has no headroom, or it is a query that waits for
            // its permit.
            Some(_) if (self.is_paused || self.delayed.is_some()) && self.outbox.is_empty() => {
                Ok(idle_at.min(now + self.limits.request))
            }
            Some(_) if self.permit.is_contended() || self.withholds_memory() => {
                Err(if self.has_sent_request {
                    Closed::Stalled
                } else {
                    Closed::FirstRequestTimeout
                })
            }
            // No other connection needs its slot yet.
            Some(_) => Ok(idle_at.min(now + self.limits.first_request)),
        }
    }

    /// Returns whether the client is waiting for the broker, and so is not idle. A client that does
    /// not read its responses is idle.
    fn is_waiting(&self) -> bool {
        self.memory.is_queued() || (!self.in_flight.is_empty() && self.outbox.len() < OUTBOX_MAX)
    }
}

#[cfg(test)]
mod late_append;
#[cfg(test)]
mod shared_locks;
#[cfg(test)]
mod test_node;
#[cfg(test)]
pub(crate) mod tests;
