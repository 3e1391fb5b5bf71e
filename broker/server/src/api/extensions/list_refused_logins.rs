//! ListRefusedLogins: returns the brokers that refuse the login of this one.

use super::prelude::*;

impl Handler for ListRefusedLogins {
    needs!(Describe on Cluster);

    async fn handle(self, from: Sender) -> Result<Vec<i32>, ApiError> {
        let image = from.broker.image();
        let refusing = from.broker.peers.refusing.lock();
        let registered = refusing.iter().filter(|id| image.brokers().get(**id).is_some());
        Ok(registered.map(|id| id.get()).collect())
    }
}
