//! The pipeline that every request passes through: authenticate, decode, limit, authorize, handle,
//! count, encode.

use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use engine::machine::Instant;
use platform::{Clock, Workers};
use protocol::codec::{self, Checked, DecodeError};
use protocol::denial::MissingPermission;
use protocol::header::{self, RequestHead};
use protocol::messages::ApiVersionsRequest;
use protocol::{ApiKey, ErrorCode};
use tracing::warn;

use super::access::{Authorization, ResponseFilter};
use super::call::{Api, Call, DESCRIPTIONS_MAX, RawResponse};
use super::cluster::api_versions;
use super::join_attempt::JoinAttempt;
use super::meter::QuotaMeter;
use super::peer::{ClientConnection, EndpointType};
use super::security::sasl_authenticate;
use super::shape::Rejection;
use super::{ExtensionHandlers, cost, extensions, served};
use crate::Broker;
use crate::access::LoginThrottle;
use crate::access::audit::Interface;
use crate::access::auth::Login;
use crate::access::clients::Activity;
use crate::access::permissions::{Denial, Permissions};
use crate::peers::CLIENT_ID_PREFIX;
use crate::scheduling::MemoryPool;
use crate::telemetry::Metrics;

/// The maximum number of items to handle on a thread shared with other connections. Larger requests
/// take a millisecond or more.
const INLINE_ITEMS_MAX: usize = 1_000;

/// The same limit for the size of an extension, whose items the validator cannot count.
const INLINE_EXTENSION_BYTES_MAX: usize = 16 << 10;

/// An entry in the list of APIs.
pub(super) struct ApiEntry {
    pub(super) key: ApiKey,
    pub(super) versions: RangeInclusive<i16>,
    pub(super) on_controllers: bool,
    #[cfg_attr(
        not(test),
        expect(dead_code, reason = "a test generates the documentation from it")
    )]
    pub(super) needs: &'static str,
    before_authentication: bool,
    serve: fn(Call<'_>, &mut Bytes) -> Result<RawResponse, DecodeError>,
}

/// Returns the entry for an API.
pub(super) const fn entry<A: Api>() -> ApiEntry {
    ApiEntry {
        key: A::NAME,
        versions: A::VERSIONS,
        on_controllers: A::ON_CONTROLLERS,
        needs: A::NEEDS,
        before_authentication: A::BEFORE_AUTHENTICATION,
        serve: serve::<A>,
    }
}

/// Handles the frames of one connection. All dispatchers share the broker.
#[derive(Clone, Debug)]
pub(crate) struct Dispatcher {
    broker: Arc<Broker>,
    handlers: ExtensionHandlers,
}

impl Dispatcher {
    /// Creates a dispatcher without a console or a registry, as for a controller listener.
    pub(crate) fn new(broker: Arc<Broker>) -> Self {
        Self::with_handlers(broker, ExtensionHandlers::NONE)
    }

    pub(crate) fn with_handlers(broker: Arc<Broker>, handlers: ExtensionHandlers) -> Self {
        Self { broker, handlers }
    }

    /// Runs the part of a request that must finish before the connection's next request is handled.
    pub(crate) fn dispatch(&self, peer: &mut ClientConnection, mut frame: Bytes) -> RawResponse {
        peer.audit_certificate(&self.broker);
        if peer.login.expects_bare_token() {
            return match sasl_authenticate::log_in(&self.broker, peer, "", &frame) {
                Some((Ok(token), delay)) => {
                    let length = u32::try_from(token.len()).expect("SASL tokens are short");
                    let length = Bytes::copy_from_slice(&length.to_be_bytes());
                    RawResponse::Ready(vec![length, token]).delayed(delay)
                }
                Some((Err(code), delay)) => {
                    RawResponse::Close(format!("authentication failed: {code}")).delayed(delay)
                }
                None => RawResponse::Close(LoginThrottle::TOO_MANY.into()),
            };
        }
        let head = match header::decode_request_head(&mut frame) {
            Ok(head) => head,
            Err(error) => {
                return RawResponse::Close(format!("cannot decode the request header: {error}"));
            }
        };
        let key = ApiKey::try_from(head.api_key).ok();
        let entry = key.and_then(|key| served(peer.endpoint_type).find(|entry| entry.key == key));
        let Some(entry) = entry else {
            return RawResponse::Close(match peer.endpoint_type {
                EndpointType::Brokers => format!("unsupported API key {}", head.api_key),
                EndpointType::Controllers => format!(
                    "API key {} is not supported on a controller listener; clients must connect to a broker listener",
                    head.api_key
                ),
            });
        };
        if !entry.before_authentication
            && let Some(cause) = self.why_unauthenticated(peer)
        {
            if matches!(peer.login, Login::Pending { chosen: None, .. }) {
                let id = head.client_id.as_deref().unwrap_or_default();
                let reason = "it does not use SASL";
                peer.record_refused_login(&self.broker, id, ErrorCode::IllegalSaslState, reason);
            }
            return RawResponse::Close(format!("{:?} refused: {cause}", entry.key));
        }
        if !entry.versions.contains(&head.version) {
            return unsupported(&self.broker, peer, entry, &head);
        }
        let entry = match entry.key {
            ApiKey::DescribeCluster => {
                extensions::extension_in(peer.endpoint_type, head.version, &frame).unwrap_or(entry)
            }
            _ => entry,
        };
        let client_id = head.client_id.as_deref().unwrap_or_default();
        if entry.key == ApiKey::ApiVersions && client_id.starts_with(CLIENT_ID_PREFIX) {
            peer.claim_node(&self.broker);
        }
        let permissions = Permissions::new(&self.broker.access, || {
            peer.client(client_id, Interface::Api(entry.key))
        });
        let call =
            Call { broker: &self.broker, handlers: &self.handlers, peer, head: &head, permissions };
        let meter = QuotaMeter::of(&call).filter(|_| entry.key != ApiKey::Heartbeat);
        let answer = (entry.serve)(call, &mut frame).unwrap_or_else(|error| {
            RawResponse::Close(format!(
                "cannot decode {:?} version {}: {error}",
                entry.key, head.version
            ))
        });
        if let Some(meter) = meter.filter(|_| !peer.is_follower) {
            meter.charge_time();
        }
        answer
    }

    /// Returns the memory pool for the reservations of a connection.
    pub(crate) fn memory_pool(&self, peer: &ClientConnection) -> MemoryPool {
        peer.memory_pool(&self.broker)
    }

    /// Records a connection whose TLS handshake has failed, in the audit log and among the
    /// refusals.
    pub(crate) fn audit_failed_handshake(&self, peer: &ClientConnection, cause: &str) {
        let reason = format!("TLS fails ({cause})");
        peer.record_refused_login(&self.broker, "", ErrorCode::NetworkException, &reason);
        self.broker.access.record_login(&peer.client("", Interface::Tls), &peer.listener, false);
    }

    /// Returns why the client is not authenticated, or why its session has ended.
    fn why_unauthenticated(&self, peer: &ClientConnection) -> Option<&'static str> {
        match peer.login.session() {
            Some(session) => {
                session.why_invalid(&self.broker.image(), self.broker.node.platform.clock.instant())
            }
            None => (!peer.login.is_accepted()).then_some("the client has not authenticated"),
        }
    }
}

fn serve<A: Api>(call: Call<'_>, body: &mut Bytes) -> Result<RawResponse, DecodeError> {
    let checked = codec::check::<A>(call.version(), body)?;
    call.peer.request_cost = cost::of_body(A::KEY, checked.size(), checked.measure());
    let is_large = checked.elements() > INLINE_ITEMS_MAX
        || (A::KEY == ApiKey::DescribeCluster && checked.size() > INLINE_EXTENSION_BYTES_MAX);
    let workers = call.broker.node.platform.workers.clone();
    workers.clone().block_in_place_if(is_large, || process(call, checked, is_large, workers))
}

fn process<A: Api>(
    call: Call<'_>,
    checked: Checked<'_, A>,
    is_large: bool,
    workers: Workers,
) -> Result<RawResponse, DecodeError> {
    let version = call.version();
    let correlation_id = call.head.correlation_id;
    let items = checked.elements();
    let fits = check_size::<A>(version, checked.size());
    let is_decoded = fits.is_ok() && (!A::FOR_NODES || call.permissions.may_act_as_node());
    let mut request = if is_decoded { checked.decode()? } else { A::default() };
    // The first ApiVersions request precedes the name of the client's software.
    let is_tracked =
        A::KEY != ApiKey::ApiVersions && call.peer.endpoint_type == EndpointType::Brokers;
    let client_id = call.head.client_id.as_deref().unwrap_or_default();
    let activity = if is_tracked { call.peer.track(call.broker, client_id) } else { None };
    let stopwatch = Stopwatch::start(call.broker, A::NAME, activity);
    let join = request.group_to_join().and_then(|group| JoinAttempt::of(&call, group));
    let within_limits = fits
        .and_then(|()| check_limit(&call, A::NAME, items + request.tagged_items(), A::ITEMS_MAX))
        .and_then(|()| check_limit(&call, A::NAME, request.descriptions(), DESCRIPTIONS_MAX))
        .and_then(|()| cost::check(&call, A::NAME, call.peer.request_cost))
        .and_then(|()| check_feature::<A>(&call));
    let admitted = within_limits.and_then(|()| {
        request.deduplicate();
        let authorized = authorize(&mut request, version, &call.permissions);
        authorized.map_err(|denial| Rejection::new(version, denial.code(), &denial))
    });
    // A handler may deny something later, so the missing permission is looked up only when the
    // response is encoded.
    let permissions = call.peer.is_sapwood.then(|| call.permissions.clone());
    let (stage, response_filter) = match admitted {
        Ok(response_filter) => (A::handle(call, request), Some(response_filter)),
        Err(rejection) => (request.refuse(&rejection), None),
    };
    Ok(stage.map(move |mut response| {
        workers.block_in_place_if(is_large, || {
            if let Some(response_filter) = response_filter {
                apply_filter(response_filter, version, &mut response);
            }
            stopwatch.stop();
            A::each_error(&response, &mut |code| stopwatch.count_error(code));
            if let Some(join) = &join {
                A::each_error(&response, &mut |code| join.record_outcome(A::KEY, code));
            }
            let missing = permissions.as_ref().and_then(Permissions::first_missing);
            encode::<A>(version, correlation_id, missing, &response)
        })
    }))
}

/// Authorizes a request, and removes its denied items.
fn authorize<A: Api>(
    request: &mut A,
    version: i16,
    permissions: &Permissions,
) -> Result<ResponseFilter<A>, Denial> {
    let mut authorization = Authorization::new(permissions, version);
    if !permissions.are_unchecked() {
        request.authorize(&mut authorization)?;
    }
    Ok(authorization.response_filter)
}

/// Redacts the response, and adds the denied items.
fn apply_filter<A: Api>(
    response_filter: ResponseFilter<A>,
    version: i16,
    response: &mut A::Response,
) {
    if let Some(redact) = response_filter.redaction {
        redact(response);
    }
    for (denial, items) in response_filter.denied {
        items.refuse_items(&Rejection::new(version, denial.code(), &denial), response);
    }
}

fn check_feature<A: Api>(call: &Call<'_>) -> Result<(), Rejection> {
    match A::FEATURE {
        Some((name, is_enabled)) if !is_enabled(call.broker.image().features()) => {
            let reason = format!(
                "The cluster has not enabled the feature {name}; `sapwood cluster upgrade` enables it."
            );
            Err(Rejection::new(call.version(), ErrorCode::UnsupportedVersion, &reason))
        }
        _ => Ok(()),
    }
}

fn check_size<A: Api>(version: i16, size: usize) -> Result<(), Rejection> {
    if size <= A::BYTES_MAX {
        return Ok(());
    }
    let message =
        format!("The request has {size} bytes, but at most {} are allowed.", A::BYTES_MAX);
    Err(Rejection::new(version, ErrorCode::InvalidRequest, &message))
}

fn check_limit(
    call: &Call<'_>,
    api: ApiKey,
    items: usize,
    items_max: usize,
) -> Result<(), Rejection> {
    if items <= items_max {
        return Ok(());
    }
    let tenant = call.peer.tenant();
    if call.broker.access.should_log(tenant.clone(), ("items", &tenant, api)) {
        warn!(
            ?api,
            items,
            items_max,
            client_id = call.client_id(),
            "refused a request with too many items"
        );
    }
    let message = format!("The request has {items} items, but at most {items_max} are allowed.");
    Err(Rejection::new(call.version(), ErrorCode::PolicyViolation, &message).for_first_item())
}

fn encode<A: Api>(
    version: i16,
    correlation_id: i32,
    missing: Option<&MissingPermission>,
    response: &A::Response,
) -> Vec<Bytes> {
    match codec::encode_response_with(A::KEY, version, correlation_id, missing, response) {
        Ok(chunks) => chunks.into_vec(),
        // A response that does not encode in its own version is a bug. Dropping it would make the
        // client wait forever.
        Err(error) => panic!("cannot encode {:?} version {version}: {error}", A::KEY),
    }
}

/// The metrics of one request.
struct Stopwatch {
    clock: Clock,
    metrics: Arc<Metrics>,
    key: ApiKey,
    started: Instant,
    activity: Option<Arc<Activity>>,
}

impl Stopwatch {
    fn start(broker: &Broker, key: ApiKey, activity: Option<Arc<Activity>>) -> Self {
        let clock = broker.node.platform.clock;
        let metrics = Arc::clone(&broker.node.metrics);
        metrics.totals.requests.of(key).increment();
        let started = clock.instant();
        for activity in activity.iter() {
            activity.record_request(started);
        }
        Self { clock, metrics, key, started, activity }
    }

    fn stop(&self) {
        let took = self.clock.instant().since(self.started);
        self.metrics.totals.request_seconds.of(self.key).record(took);
    }

    fn count_error(&self, code: i16) {
        if let Some(code) = ErrorCode::from_code(code).filter(|code| !code.is_none()) {
            self.metrics.totals.errors.of(code).increment();
            for activity in self.activity.iter() {
                activity.record_error(self.key, code, None);
            }
        }
    }
}

/// Handles a request with an unsupported version. ApiVersions gets a version 0 response with the
/// supported version range (KIP-511), so that the client can retry. Other APIs have no version that
/// every client can decode, so the broker closes the connection.
fn unsupported(
    broker: &Broker,
    peer: &ClientConnection,
    entry: &ApiEntry,
    head: &RequestHead,
) -> RawResponse {
    if entry.key == ApiKey::ApiVersions {
        let response = api_versions::unsupported_version();
        return RawResponse::Ready(encode::<ApiVersionsRequest>(
            0,
            head.correlation_id,
            None,
            &response,
        ));
    }
    let tenant = peer.tenant();
    if broker.access.should_log(tenant.clone(), ("version", &tenant, entry.key, head.version)) {
        warn!(
            api = ?entry.key,
            version = head.version,
            client_id = head.client_id.as_deref().unwrap_or_default(),
            "unsupported API version (supported: {} to {}): the client does not negotiate versions, \
             so set its protocol version to that of an older Kafka release",
            entry.versions.start(),
            entry.versions.end(),
        );
    }
    RawResponse::Close(format!("{:?} version {} is not supported", entry.key, head.version))
}
