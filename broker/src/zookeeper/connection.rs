//! A client's connection: reads frames, and writes responses and events. It handles one request at
//! a time.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use protocol::frame::{FrameDecoder, FrameError, FrameLimits, SIZE_LEN};
use protocol::zookeeper::{Handshake, Malformed, Request};
use server::scheduling::{Reservation, Tenant};
use server::telemetry::choices::MemoryCategory;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};

use super::handler::Handler;
use super::peer::Peer;
use super::service::Service;
use crate::zookeeper::tree::Failure;

/// The time within which a client must send its handshake.
const HANDSHAKE_TIME: Duration = Duration::from_secs(5);
/// The maximum size of a handshake. A real one has 45 bytes.
const HANDSHAKE_LIMITS: FrameLimits = FrameLimits { frame_len_max: 128 };
/// The maximum size of a request.
const REQUEST_LIMITS: FrameLimits = FrameLimits { frame_len_max: 512 << 10 };
/// A connection that holds no more than this is served even if the memory budget is exhausted, so
/// that health checks always succeed.
const GUARANTEED_BYTES: usize = 64 << 10;

/// The reason why a connection ends; `None` if it is not worth a log message.
struct Closed(Option<String>);

struct Socket {
    stream: TcpStream,
    frames: FrameDecoder,
    watch_bytes: usize,
    /// Covers the received bytes, the unsent ones and the watches.
    reservation: Reservation,
}

/// Serves a connection until it ends. Its session lives on until it is closed or expires.
pub(super) async fn serve(stream: TcpStream, service: Arc<Service>, peer: Arc<Peer>) {
    // If this fails, responses are merely delayed.
    let _ = stream.set_nodelay(true);
    let memory_pool = service.broker.memory_pools().of(&Tenant::Address(peer.address));
    let reservation = memory_pool.reserve(MemoryCategory::Sessions, 0);
    let mut socket =
        Socket { stream, frames: FrameDecoder::new(HANDSHAKE_LIMITS), watch_bytes: 0, reservation };
    if let Err(Closed(Some(reason))) = Box::pin(serve_frames(&mut socket, &service, &peer)).await {
        service.report(peer.address, &reason);
    }
}

async fn serve_frames(socket: &mut Socket, service: &Service, peer: &Peer) -> Result<(), Closed> {
    let deadline = Instant::now() + HANDSHAKE_TIME;
    while socket.frames.buffered() < SIZE_LEN {
        socket.receive(deadline).await?;
    }
    // Health checks send this word instead of a frame.
    if socket.frames.space().starts_with(b"ruok") {
        return socket.write(b"imok", HANDSHAKE_TIME).await;
    }
    let frame = socket.read(deadline).await?;
    socket.frames.set_limits(REQUEST_LIMITS);
    let handshake = Handshake::decode_request(&frame)?;
    peer.admit().await;
    match Box::pin(Handler::attach(service, peer, &handshake)).await {
        Ok(handler) => Box::pin(serve_session(socket, handler, peer)).await,
        Err(Failure::SessionLost) => {
            let expired = Handshake { timeout_ms: 0, session: 0, password: &[0; 16], ..handshake };
            socket.write(&expired.to_response(), HANDSHAKE_TIME).await
        }
        Err(failure) => Err(failure.into()),
    }
}

async fn serve_session(
    socket: &mut Socket,
    mut handler: Handler<'_>,
    peer: &Peer,
) -> Result<(), Closed> {
    let limit = handler.timeout;
    let wake = Arc::clone(&handler.wake);
    let mut deadline = Instant::now() + limit;
    loop {
        socket.watch_bytes = handler.watch_bytes();
        socket.write(&std::mem::take(&mut handler.output), limit).await?;
        let frame = tokio::select! {
            frame = socket.read(deadline) => frame?,
            () = wake.notified() => {
                handler.collect_events()?;
                continue;
            }
        };
        peer.add_bytes(frame.len());
        peer.admit().await;
        let (xid, request) = Request::decode(&frame)?;
        let is_last = request == Request::Close;
        Box::pin(handler.handle(xid, request)).await?;
        if is_last {
            return socket.write(&handler.output, limit).await;
        }
        deadline = Instant::now() + limit;
    }
}

impl Socket {
    /// Returns the next frame, without its length. No bytes are lost if the future is dropped.
    async fn read(&mut self, deadline: Instant) -> Result<Bytes, Closed> {
        loop {
            if let Some(frame) = self.frames.take()? {
                return Ok(frame);
            }
            self.receive(deadline).await?;
        }
    }

    /// Reads at least one byte.
    async fn receive(&mut self, deadline: Instant) -> Result<(), Closed> {
        // This grows the buffer for the read, so the reservation is updated first.
        self.frames.space();
        self.update_reservation(0)?;
        let read = timeout_at(deadline, self.stream.read_buf(self.frames.space())).await;
        if matches!(read, Ok(Ok(1..))) { Ok(()) } else { Err(Closed(None)) }
    }

    async fn write(&mut self, bytes: &[u8], limit: Duration) -> Result<(), Closed> {
        self.update_reservation(bytes.len())?;
        let written = timeout(limit, self.stream.write_all(bytes)).await;
        if matches!(written, Ok(Ok(()))) { Ok(()) } else { Err(Closed(None)) }
    }

    /// Updates the reservation. A large connection ends if its address holds too much; its client
    /// then reconnects and resumes its session.
    fn update_reservation(&mut self, unsent_bytes: usize) -> Result<(), Closed> {
        self.reservation.resize(self.frames.reserved() + self.watch_bytes + unsent_bytes);
        if self.reservation.bytes() <= GUARANTEED_BYTES
            || self.reservation.memory_pool().can_retain(0)
        {
            return Ok(());
        }
        Err(Closed(Some("the address exceeds its share of client.memory.max.bytes".into())))
    }
}

impl From<FrameError> for Closed {
    fn from(error: FrameError) -> Self {
        Self(Some(error.to_string()))
    }
}

impl From<Malformed> for Closed {
    fn from(error: Malformed) -> Self {
        Self(Some(error.to_string()))
    }
}

impl From<Failure> for Closed {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Refused(_, reason) | Failure::Unavailable(reason) => Self(Some(reason)),
            Failure::Code(_) | Failure::SessionLost => Self(None),
        }
    }
}
