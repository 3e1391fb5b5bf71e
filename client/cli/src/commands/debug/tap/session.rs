//! A session: a client's connection to a broker through the tap.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use bytes::{Buf, Bytes};
use client::address::Address;
use parking_lot::Mutex;
use protocol::ApiKey;
use protocol::codec;
use protocol::header::{self, RequestHead};
use protocol::messages::ApiVersionsRequest;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

use super::exchange::{Exchange, Response};
use super::frames;
use super::rewrite::rewritten;
use super::routes::Routes;

/// The state shared by both directions.
struct Session<'a> {
    client: SocketAddr,
    /// The address at which the client reached the tap.
    here: IpAddr,
    broker: &'a Address,
    routes: &'a Arc<Routes>,
    /// The pending requests, by correlation id.
    pending: Mutex<HashMap<i32, Pending>>,
    /// The client software (KIP-511).
    software: Mutex<Option<String>>,
}

/// A forwarded request.
struct Pending {
    head: RequestHead,
    bytes: usize,
    at: Instant,
}

/// Forwards data in both directions until one side closes the connection.
pub(super) async fn run(
    client: TcpStream,
    from: SocketAddr,
    broker: &Address,
    routes: &Arc<Routes>,
) -> io::Result<()> {
    let server = TcpStream::connect((broker.host.as_str(), broker.port)).await?;
    client.set_nodelay(true)?;
    let here = client.local_addr()?.ip();
    server.set_nodelay(true)?;
    let (client_in, client_out) = client.into_split();
    let (server_in, server_out) = server.into_split();
    let session = Session {
        client: from,
        here,
        broker,
        routes,
        pending: Mutex::default(),
        software: Mutex::default(),
    };
    let ended = tokio::select! {
        ended = session.requests(client_in, server_out) => ended,
        ended = session.responses(server_in, client_out) => ended,
    };
    session.report_unanswered().await;
    ended
}

#[expect(clippy::disallowed_methods, reason = "measures response times")]
fn now() -> Instant {
    Instant::now()
}

impl Session<'_> {
    async fn requests(
        &self,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
    ) -> io::Result<()> {
        while let Some(frame) = frames::next(&mut from).await? {
            self.note(&frame);
            to.write_all(&frame).await?;
        }
        Ok(())
    }

    /// Remembers a request until its response arrives.
    fn note(&self, frame: &Bytes) {
        let mut body = frame.slice(4..);
        let Ok(head) = header::decode_request_head(&mut body) else { return };
        if head.key() == Some(ApiKey::ApiVersions)
            && let Ok(request) =
                codec::decode_request::<ApiVersionsRequest>(head.version, &mut body)
            && !request.client_software_name.is_empty()
        {
            let software =
                format!("{} {}", request.client_software_name, request.client_software_version);
            *self.software.lock() = Some(software);
        }
        let pending = Pending { bytes: frame.len(), at: now(), head };
        self.pending.lock().insert(pending.head.correlation_id, pending);
    }

    async fn responses(
        &self,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
    ) -> io::Result<()> {
        while let Some(frame) = frames::next(&mut from).await? {
            let correlation = frame.get(4..8).map(|mut bytes| bytes.get_i32());
            let pending = correlation.and_then(|id| self.pending.lock().remove(&id));
            let bytes = frame.len();
            let passed = match &pending {
                Some(pending) => rewritten(&pending.head, frame, self.routes, self.here),
                None => vec![frame],
            };
            for piece in passed {
                to.write_all(&piece).await?;
            }
            if let Some(pending) = pending {
                let response = Response { bytes, after: now() - pending.at };
                self.report(pending, Some(response)).await;
            }
        }
        Ok(())
    }

    /// Reports requests without a response: produce requests with acks=0, and requests that were pending when the connection closed.
    async fn report_unanswered(&self) {
        let unanswered: Vec<Pending> =
            self.pending.lock().drain().map(|(_, pending)| pending).collect();
        for pending in unanswered {
            self.report(pending, None).await;
        }
    }

    async fn report(&self, pending: Pending, response: Option<Response>) {
        let exchange = Exchange {
            client: self.client,
            broker: self.broker.clone(),
            software: self.software.lock().clone(),
            client_id: pending.head.client_id.map(|id| id.to_string()),
            key: pending.head.api_key,
            version: pending.head.version,
            bytes: pending.bytes,
            response,
        };
        // The receiver is gone if the tap is about to end.
        let _ = self.routes.exchanges().send(exchange).await;
    }
}
