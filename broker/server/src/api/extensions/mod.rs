//! The requests that only Sapwood has, one file each. [`protocol::extension`] has their table and
//! their encoding.
//!
//! Each file implements [`Handler`], which makes its request an [`Api`]. So it passes the same
//! pipeline as Kafka's requests.

mod append_schema_log;
mod call_registry;
mod change_link;
mod claim_backups;
mod coordinate_switch;
mod define_link;
mod describe_backlogs;
mod describe_foreign_backups;
mod describe_links;
mod describe_pipelines;
mod describe_queues;
mod describe_quota_usage;
mod describe_segments;
mod describe_store;
mod describe_traffic;
mod describe_unread_records;
mod describe_uploads;
mod free_space;
pub(super) mod handlers;
mod hint_backlogs;
mod import_users;
mod initialize_store;
mod list_backups;
mod list_clients;
mod list_deleted_topics;
mod list_peer_failures;
mod predict_trim;
mod probe_store;
mod purge_deleted_topics;
mod query_console;
mod read_schema_log;
mod sender;
mod take_backup;
mod trim_to_budget;
mod undelete_topic;

use std::sync::Arc;

use bytes::Bytes;
use protocol::codec;
use protocol::messages::DescribeClusterRequest;

use self::prelude::*;
use super::call;
use super::peer::EndpointType;
use super::pipeline::{ApiEntry, entry};
use crate::access::audit::Interface;

/// The imports that all extension files share.
mod prelude {
    pub(super) use engine::controller::ApiError;
    pub(super) use protocol::acl::CLUSTER_NAME;
    pub(super) use protocol::extension::*;
    pub(super) use protocol::ids::TopicId;

    pub(super) use super::Handler;
    pub(super) use super::sender::{RequestSender, changes_links, may_describe_links};
    pub(super) use crate::api::prelude::*;
}

macro_rules! entries {
    ($($request:ident = $tag:literal => $response:ty;)+) => {
        pub(super) const APIS: &[ApiEntry] = &[$(entry::<$request>(),)+];
    };
}
protocol::with_extensions!(entries);

/// The limits, the permissions and the handler of an extension. The items that [`Api`] has too mean
/// the same here.
trait Handler: Extension {
    const ITEMS_MAX: usize = call::ITEMS_MAX;
    const BYTES_MAX: usize = 4 << 20;
    const ON_CONTROLLERS: bool = true;
    const FOR_NODES: bool = false;
    const NEEDS: &str;
    /// True if the connection's later requests wait for this one.
    const IS_ORDERED: bool = true;

    /// Denies the whole request. The default is for a handler that checks the resources that it
    /// finds.
    fn authorize(&mut self, _: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        Ok(())
    }

    fn handle(
        self,
        from: RequestSender,
    ) -> impl Future<Output = Result<Self::Response, ApiError>> + Send;
}

impl<E: Handler> Api for E {
    const VERSIONS: RangeInclusive<i16> = DescribeClusterRequest::VERSIONS;
    const ITEMS_MAX: usize = <E as Handler>::ITEMS_MAX;
    const BYTES_MAX: usize = <E as Handler>::BYTES_MAX;
    const ON_CONTROLLERS: bool = <E as Handler>::ON_CONTROLLERS;
    const FOR_NODES: bool = <E as Handler>::FOR_NODES;
    const NEEDS: &str = <E as Handler>::NEEDS;

    shape!(error_code, error_message);

    fn tagged_items(&self) -> usize {
        self.elements()
    }

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        Handler::authorize(self, authorization)
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<Reply<E>> {
        let client = call.peer.client(call.client_id(), Interface::Api(E::API));
        let broker = Arc::clone(call.broker);
        let tenant = call.peer.tenant();
        let handlers = call.handlers.clone();
        let from =
            RequestSender { broker, handlers, client, tenant, permissions: call.permissions };
        let reply = async move {
            match Handler::handle(request, from).await {
                Ok(content) => Reply { content: Some(content), ..Reply::default() },
                Err(ApiError { code, message }) => Reply {
                    error_code: code.code(),
                    error_message: Some(wire(&message)),
                    content: None,
                },
            }
        };
        if E::IS_ORDERED { Stage::running(reply) } else { Stage::waiting(reply) }
    }
}

/// Returns the extension in the body of a DescribeCluster request, if there is one that this
/// listener serves.
pub(super) fn extension_in(
    on: EndpointType,
    version: i16,
    body: &Bytes,
) -> Option<&'static ApiEntry> {
    let request: DescribeClusterRequest = codec::decode_request(version, &mut body.clone()).ok()?;
    let entry = APIS
        .iter()
        .find(|entry| request.unknown_tagged_fields.contains_key(&(entry.key as i32)))?;
    (on == EndpointType::Brokers || entry.on_controllers).then_some(entry)
}
