//! The HTTP port of the schema registry. It turns each request into a [`CallRegistry`], and passes
//! it to this process's [`SchemaRegistry`], or to a cluster if the process is only a proxy.

mod body;
mod hosts;
mod local;
mod media_type;
mod proxy;
mod refusal;

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Once, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::extract::{Extension, Request, State};
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use client::ClusterOptions;
use config::{BrokerConfig, HostPort};
use http_server::{HttpConnection, Limits, Site, is_cross_site};
use platform::watch;
use protocol::extension::{CallRegistry, RegistryReply};
use server::Broker;
use server::access::auth::Issuer;
use server::net::port::Port;
use server::net::tls::ServerTls;

use self::hosts::Hosts;
use self::local::Local;
use self::proxy::Proxy;
use self::refusal::Refusal;
use crate::SchemaRegistry;

/// Each producer and consumer keeps a connection. The pools of common clients close an idle one
/// before this port does.
const LIMITS: Limits =
    Limits { connections: 1_024, buffer_bytes: 64 << 10, head_wait: Duration::from_secs(120) };

/// The length of the longest host name with its port.
const HOST_BYTES_MAX: usize = 260;

/// A port that serves the registry's API. The port of a broker responds with 503 until it is
/// opened.
#[derive(Debug)]
pub struct RegistryPort {
    address: SocketAddr,
    state: Arc<HandlerState>,
}

/// The state that all requests of the port share.
#[derive(Debug)]
struct HandlerState {
    hosts: Hosts,
    refused_host: Once,
    backend: Backend,
}

/// The destination of requests.
#[derive(Debug)]
enum Backend {
    Local(Local),
    Proxy(Box<Proxy>),
}

impl RegistryPort {
    /// Serves the registry of a broker that is starting. `issuers` are those whose tokens its
    /// listeners accept.
    pub async fn of_broker(
        address: &HostPort,
        config: &BrokerConfig,
        tls: Option<Arc<ServerTls>>,
        issuers: Vec<Arc<Issuer>>,
        stopping: watch::Receiver<bool>,
    ) -> io::Result<Self> {
        let port = Port::bind("schema.registry.listener", address).await?;
        let local = Local::new(config, address, port.address, issuers);
        let hosts = if local.requires_login() {
            // A browser does not send the password of one site to another.
            Hosts::All
        } else {
            Hosts::of_broker(config, address, port.address)
        };
        let broker = Arc::clone(&local.broker);
        let state =
            HandlerState { hosts, refused_host: Once::new(), backend: Backend::Local(local) };
        Ok(Self::serve(port, tls, state, broker, stopping))
    }

    /// Serves the registry of another process's cluster, without logins. `names` are further host
    /// names of the port.
    pub async fn of_cluster(
        address: &HostPort,
        names: Vec<String>,
        cluster: ClusterOptions,
        stopping: watch::Receiver<bool>,
    ) -> io::Result<Self> {
        let port = Port::bind("SCHEMA_REGISTRY_LISTENERS", address).await?;
        let hosts = Hosts::new(names, address, port.address);
        let state = HandlerState {
            hosts,
            refused_host: Once::new(),
            backend: Backend::Proxy(Box::new(Proxy::new(cluster))),
        };
        Ok(Self::serve(port, None, state, Arc::default(), stopping))
    }

    fn serve(
        port: Port,
        tls: Option<Arc<ServerTls>>,
        state: HandlerState,
        broker: Arc<OnceLock<Arc<Broker>>>,
        stopping: watch::Receiver<bool>,
    ) -> Self {
        let address = port.address;
        let state = Arc::new(state);
        let router = Router::new().fallback(respond).with_state(Arc::clone(&state));
        Site { router, limits: LIMITS, broker, stopping }.serve(port, tls);
        Self { address, state }
    }

    /// Returns the address of the port.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Lets the port of a broker pass requests to the registry of that broker.
    pub fn open_to(&self, broker: &Arc<Broker>, registry: &Arc<SchemaRegistry>) {
        if let Backend::Local(local) = &self.state.backend {
            local.registry.get_or_init(|| Arc::clone(registry));
            local.broker.get_or_init(|| Arc::clone(broker));
        }
    }
}

async fn respond(
    State(state): State<Arc<HandlerState>>,
    Extension(from): Extension<Arc<HttpConnection>>,
    request: Request,
) -> Response {
    let accepted = media_type::accepted(request.headers());
    let reply = match accepted {
        Some(_) => state.answer(&from, request).await,
        None => Err(Refusal::NotAcceptable),
    };
    response(reply.unwrap_or_else(Refusal::into_reply), accepted.unwrap_or(media_type::DEFAULT))
}

impl HandlerState {
    async fn answer(
        &self,
        from: &HttpConnection,
        request: Request,
    ) -> Result<RegistryReply, Refusal> {
        let method = request.method();
        let headers = request.headers();
        if !self.hosts.serves(headers) {
            let host = headers.get(header::HOST).map(|host| host.as_bytes()).unwrap_or_default();
            let host =
                String::from_utf8_lossy(&host[..host.len().min(HOST_BYTES_MAX)]).into_owned();
            // A page can repeat the request without end, so only the first one is logged.
            self.refused_host.call_once(|| {
                tracing::warn!(?host, "the schema registry has refused a browser's host name; add it to http.allowed.hosts if it is yours");
            });
            return Err(Refusal::UnknownHost(host));
        }
        // Another site can cause a read too, but the browser does not show it the response.
        if !method.is_safe() && is_cross_site(headers) {
            return Err(Refusal::CrossSite);
        }
        if [Method::POST, Method::PUT].contains(method) && !media_type::is_readable(headers) {
            return Err(Refusal::UnsupportedMediaType);
        }
        match &self.backend {
            Backend::Local(local) => local.answer(from, request).await,
            Backend::Proxy(proxy) => proxy.answer(from, request).await,
        }
    }
}

/// Reads a request. `reserve` is told the size of its body before that grows, and may refuse.
async fn read_call(
    request: Request,
    reserve: impl FnMut(usize) -> bool,
) -> Result<CallRegistry, Refusal> {
    let (head, body) = request.into_parts();
    // The HTTP server omits the body of the response to HEAD.
    let method = if head.method == Method::HEAD { Method::GET } else { head.method };
    let target = head.uri.path_and_query().map_or("/", |target| target.as_str()).to_owned();
    let body = body::read(body, reserve).await?;
    Ok(CallRegistry { method: method.to_string(), target, body })
}

fn response(reply: RegistryReply, media_type: &'static str) -> Response {
    let status = u16::try_from(reply.status).ok().and_then(|code| StatusCode::from_u16(code).ok());
    let status = status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static(media_type)),
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    ];
    let challenge = (status == StatusCode::UNAUTHORIZED)
        .then_some([(header::WWW_AUTHENTICATE, "Basic realm=\"sapwood\", charset=\"UTF-8\"")]);
    (status, headers, challenge, reply.body).into_response()
}
