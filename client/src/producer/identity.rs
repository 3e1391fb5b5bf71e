//! Producer identities, which brokers assign.

use std::time::Duration;

use protocol::StrBytes;
use protocol::ids::{ProducerEpoch, ProducerId};
use protocol::messages::{InitProducerIdRequest, TransactionalId};

use super::batch::Identity;
use crate::cluster::Cluster;
use crate::connection::Connection;
use crate::error::Error;
use crate::wire::millis;

/// Requests a new identity, or the next epoch of the previous one (KIP-360).
pub(super) async fn init_producer_id(
    cluster: &Cluster,
    before: Option<Identity>,
) -> Result<Identity, Error> {
    let request = request(None, Duration::MAX, before);
    cluster.retrying(async || fetch_identity(&cluster.any().await?, request.clone()).await).await
}

/// Creates an InitProducerId request. It includes the previous identity, if there is one.
pub(super) fn request(
    transactional_id: Option<&str>,
    timeout: Duration,
    before: Option<Identity>,
) -> InitProducerIdRequest {
    let id = transactional_id.map(|id| TransactionalId(StrBytes::from_string(id.to_owned())));
    InitProducerIdRequest::default()
        .with_transactional_id(id)
        .with_transaction_timeout_ms(millis(timeout))
        .with_producer_id(before.map_or(-1, |before| before.id.get()).into())
        .with_producer_epoch(before.map_or(-1, |before| before.epoch.get()))
}

/// Sends the request to a broker. For a transactional id, that broker must be the transaction
/// coordinator.
pub(super) async fn fetch_identity(
    connection: &Connection,
    mut request: InitProducerIdRequest,
) -> Result<Identity, Error> {
    /// The first version that can bump an epoch.
    const BUMPS_EPOCH: i16 = 3;
    let api = protocol::ApiKey::InitProducerId;
    if connection.versions().pick(api, connection.address())? < BUMPS_EPOCH {
        request = request.with_producer_id((-1).into()).with_producer_epoch(-1);
    }
    let response = connection.call(&request).await?;
    Error::check(response.error_code, None, || "get a producer id".into())?;
    let id = ProducerId(response.producer_id.0);
    Ok(Identity { id, epoch: ProducerEpoch(response.producer_epoch) })
}
