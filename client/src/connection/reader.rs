//! The reader task, which owns the receiving half of a socket.

use std::sync::Weak;

use protocol::frame::{FrameDecoder, FrameLimits};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::time::Instant;

use super::{Shared, describe};
use crate::error::Error;

/// Delivers frames to the pending requests until the socket closes or the peer violates the
/// protocol.
pub(super) async fn run(
    mut socket: impl AsyncRead + Unpin,
    frame_len_max: usize,
    shared: Weak<Shared>,
) {
    let mut decoder = FrameDecoder::new(FrameLimits { frame_len_max });
    loop {
        let read = socket.read_buf(decoder.space()).await;
        let Some(shared) = shared.upgrade() else { return };
        let result = match read {
            Ok(0) => Err(shared.disconnected("the broker closed the connection")),
            Ok(_) => {
                *shared.last_received.0.lock() = Instant::now();
                deliver(&mut decoder, &shared)
            }
            Err(error) => Err(shared.disconnected(describe(&error))),
        };
        if let Err(error) = result {
            return shared.end(&error);
        }
    }
}

/// Delivers all complete frames.
fn deliver(decoder: &mut FrameDecoder, shared: &Shared) -> Result<(), Error> {
    loop {
        let frame = decoder.take().map_err(|error| Error::Malformed {
            address: shared.address.clone(),
            cause: error.to_string(),
        })?;
        match frame {
            Some(frame) => shared.complete_request(frame)?,
            None => return Ok(()),
        }
    }
}
