//! Requests for APIs outside the Kafka protocol.

use std::time::Duration;

use bytes::Bytes;
use tokio::sync::oneshot;

use super::{Connection, Outgoing, Waiting};
use crate::error::Error;

impl Connection {
    /// Sends a request for a non-Kafka API, and returns the body of the response. Only the framing
    /// and the headers follow the Kafka protocol; both sides must agree on the format of the
    /// bodies.
    pub async fn exchange(
        &self,
        api_key: i16,
        version: i16,
        body: Vec<u8>,
    ) -> Result<Bytes, Error> {
        let correlation = self.next_correlation();
        let mut header = Vec::with_capacity(16);
        header.extend_from_slice(&api_key.to_be_bytes());
        header.extend_from_slice(&version.to_be_bytes());
        header.extend_from_slice(&correlation.to_be_bytes());
        // There is no client id.
        header.extend_from_slice(&(-1_i16).to_be_bytes());
        let length = i32::try_from(header.len() + body.len());
        let length = length.map_err(|_| Error::Invalid("the request exceeds 2 GB".into()))?;
        let chunks = vec![length.to_be_bytes().to_vec().into(), header.into(), body.into()];
        let permit = self.acquire_capacity(&chunks).await?;
        let (reply, answered) = oneshot::channel();
        let waiting = Waiting { correlation, reply, _permit: permit };
        self.shared.enqueue(Outgoing { chunks, unanswered: None }, Some(waiting))?;
        let mut frame = self.shared.wait(answered, Duration::ZERO, api_key).await?;
        // Skip the correlation id, which has been checked.
        Ok(frame.split_off(4))
    }
}
