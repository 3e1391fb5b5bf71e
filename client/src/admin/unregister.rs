//! Unregistering brokers that are permanently gone (KIP-631).

use protocol::ids::NodeId;
use protocol::messages::UnregisterBrokerRequest;

use super::{Admin, broker_id};
use crate::boxed;
use crate::error::Error;

impl Admin {
    /// Unregisters a broker.
    #[boxed]
    pub async fn unregister_broker(&self, id: NodeId) -> Result<(), Error> {
        let request = &UnregisterBrokerRequest::default().with_broker_id(broker_id(id));
        self.on_controller(|connection| async move {
            let response = connection.call(request).await?;
            let operation = || format!("unregister broker {id}");
            Error::check(response.error_code, response.error_message.as_deref(), operation)
        })
        .await
    }
}
