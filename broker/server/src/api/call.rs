//! The trait that every API implements, and the types that its handler works with.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::metadata::Features;
use futures::future::BoxFuture;
use protocol::codec::RequestBody;
use protocol::header::RequestHead;

use super::ExtensionHandlers;
use super::access::Authorization;
use super::peer::ClientConnection;
use super::shape::Rejection;
use crate::Broker;
use crate::access::permissions::{Denial, Permissions};

/// A Kafka API. The trait is implemented on the API's request type.
///
/// Most APIs get their message-related methods from [`shape!`](super::shape::shape), and their
/// authorization from [`needs!`](super::access::needs). APIs that do not fit these macros implement
/// the methods by hand.
pub(super) trait Api:
    RequestBody<Response: Default + Send> + Default + Send + 'static
{
    /// The versions that are served.
    const VERSIONS: RangeInclusive<i16>;
    /// The maximum total number of elements in the lists of a request. An element takes a few
    /// bytes, but its result may take a thousand times as many.
    const ITEMS_MAX: usize = ITEMS_MAX;
    /// The maximum size of a request, beyond which it is not even decoded. By default, only the
    /// limit on frames applies.
    const BYTES_MAX: usize = usize::MAX;
    /// True if controller listeners serve the API too, for administrators (KIP-919).
    const ON_CONTROLLERS: bool = false;
    /// True if only nodes may send it. The request of any other client is refused without being
    /// decoded.
    const FOR_NODES: bool = false;
    /// True if the API is served before the client has authenticated.
    const BEFORE_AUTHENTICATION: bool = false;
    /// The required permissions, as `docs/reference/protocol.md` lists them.
    const NEEDS: &str;
    /// The feature that the cluster must have enabled, and the function that checks this.
    const FEATURE: Option<Feature> = None;

    /// Counts the items inside tagged fields that the validator does not know, and so has not
    /// counted.
    fn tagged_items(&self) -> usize {
        0
    }

    /// Counts the items that are limited to [`DESCRIPTIONS_MAX`], in a request whose other items
    /// are much cheaper.
    fn descriptions(&self) -> usize {
        0
    }

    /// Returns the group, if clients join it with this API.
    fn group_to_join(&self) -> Option<&str> {
        None
    }

    /// Drops repeated items from a query. Requests that change state keep them, and reject them
    /// later as ambiguous.
    fn deduplicate(&mut self) {}

    /// Returns the response that refuses the whole request. By default, each item gets the error.
    fn refuse(self, rejection: &Rejection) -> Stage<Self::Response> {
        let mut response = Self::Response::default();
        self.refuse_items(rejection, &mut response);
        Stage::Ready(response)
    }

    /// Adds an error result to the response for each item in the request.
    fn refuse_items(self, _rejection: &Rejection, _response: &mut Self::Response) {
        unreachable!("{:?} has no result for each item", Self::KEY)
    }

    /// Passes every error code of a response to `count`, including those that mean success.
    fn each_error(response: &Self::Response, count: &mut dyn FnMut(i16));

    /// Removes the items that the client may not access, or denies the whole request.
    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial>;

    /// Runs the ordered part of an authorized request: the work done on the connection's task, in
    /// order of arrival. It must not block.
    fn handle(call: Call<'_>, request: Self) -> Stage<Self::Response>;
}

/// The name of a feature, and the function that says whether it is enabled.
pub(super) type Feature = (&'static str, fn(&Features) -> bool);
pub(super) const SHARE_GROUPS: Option<Feature> =
    Some(("share.version", Features::has_share_groups));
pub(super) const STREAMS_GROUPS: Option<Feature> =
    Some(("streams.version", Features::has_streams_groups));

/// The usual limit on the items of a request. It is enough for all partitions of a broker and their
/// topics.
pub(super) const ITEMS_MAX: usize = 120_000;
/// The maximum number of items in a request to the controller, which handles them in one step while
/// all other requests wait.
pub(super) const CHANGES_MAX: usize = 20_000;
/// The limit on items for a request that returns a long description of each item.
pub(super) const DESCRIPTIONS_MAX: usize = 20_000;
/// The limit on filter values, such as states and types. Only a handful are valid, and each is
/// compared with many items.
pub(super) const FILTERS_MAX: usize = 100;

/// The state of a request after a stage.
pub(crate) enum Stage<R> {
    /// The response is complete.
    Ready(R),
    /// The ordered part is done. The remaining work may overlap with later requests.
    Waiting(BoxFuture<'static, R>),
    /// The ordered part continues. Later requests of this connection must wait until it returns the
    /// next stage.
    Running(BoxFuture<'static, Self>),
    /// The client expects no response (`acks=0`).
    Nothing,
    /// Closes the connection after the earlier responses: the only way to report an error to a
    /// client that expects no response.
    Close(String),
}

/// The state of a request, with the response encoded as a frame.
pub(crate) type RawResponse = Stage<Vec<Bytes>>;

impl<R: Send + 'static> Stage<R> {
    /// Returns a stage whose work must be done before the next request of this connection is
    /// handled.
    pub(crate) fn running(work: impl Future<Output = R> + Send + 'static) -> Self {
        Self::Running(Box::pin(async move { Self::Ready(work.await) }))
    }

    /// Returns a stage whose work may overlap with later requests.
    pub(crate) fn waiting(work: impl Future<Output = R> + Send + 'static) -> Self {
        Self::Waiting(Box::pin(work))
    }

    /// Returns this stage after a delay, during which the connection handles no further request.
    pub(super) fn delayed(self, delay: Duration) -> Self {
        if delay.is_zero() {
            return self;
        }
        Self::Running(Box::pin(async move {
            tokio::time::sleep(delay).await;
            self
        }))
    }

    /// Continues with more work once the response is complete. That work may overlap with later
    /// requests.
    pub(super) fn then<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
        self,
        next: impl FnOnce(R) -> F + Send + 'static,
    ) -> Stage<T> {
        match self {
            Self::Ready(answer) => Stage::waiting(next(answer)),
            Self::Waiting(work) => Stage::waiting(async move { next(work.await).await }),
            Self::Running(work) => Stage::Running(Box::pin(async move { work.await.then(next) })),
            Self::Nothing => Stage::Nothing,
            Self::Close(reason) => Stage::Close(reason),
        }
    }

    /// Converts the response, now or when it is complete.
    pub(super) fn map<T: Send + 'static>(
        self,
        into: impl FnOnce(R) -> T + Send + 'static,
    ) -> Stage<T> {
        match self {
            Self::Ready(answer) => Stage::Ready(into(answer)),
            Self::Waiting(work) => Stage::waiting(async move { into(work.await) }),
            Self::Running(work) => Stage::Running(Box::pin(async move { work.await.map(into) })),
            Self::Nothing => Stage::Nothing,
            Self::Close(reason) => Stage::Close(reason),
        }
    }
}

/// A request being handled.
#[derive(Debug)]
pub(crate) struct Call<'a> {
    pub(crate) broker: &'a Arc<Broker>,
    pub(crate) handlers: &'a ExtensionHandlers,
    pub(crate) peer: &'a mut ClientConnection,
    pub(crate) head: &'a RequestHead,
    /// The client's permissions, for checks that depend on what the handler finds, such as the
    /// topics that match a pattern.
    pub(crate) permissions: Permissions,
}

impl Call<'_> {
    /// Returns the version of the request, which is also that of the response.
    pub(crate) fn version(&self) -> i16 {
        self.head.version
    }

    /// Returns the client id, or an empty string.
    pub(crate) fn client_id(&self) -> &str {
        self.head.client_id.as_deref().unwrap_or_default()
    }
}
