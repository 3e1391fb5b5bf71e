//! CallRegistry: answers a request of the schema registry's REST API, with the login of the
//! connection.

use super::prelude::*;
use crate::schemas::{Caller, disabled_reply};

impl Handler for CallRegistry {
    const ON_CONTROLLERS: bool = false;
    const NEEDS: &str = "as for the same request over HTTP";

    async fn handle(self, from: RequestSender) -> Result<RegistryReply, ApiError> {
        let RequestSender { broker, handlers, tenant, permissions, .. } = from;
        let Some(registry) = handlers.registry else { return Ok(disabled_reply()) };
        Ok(registry.handle(&broker, Caller { tenant, permissions }, self).await)
    }
}
