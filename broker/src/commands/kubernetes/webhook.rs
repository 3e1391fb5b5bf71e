//! The HTTPS server of a validating admission webhook.

use std::error::Error;
use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use axum::body::{Body, to_bytes};
use axum::response::{IntoResponse, Json};
use cli::Failure;
use futures::{StreamExt, stream};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use rustls::ServerConfig;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

const CONNECTIONS_MAX: usize = 512;
/// The time for the handshake, and for the head of the request. Anyone can connect, so idle
/// connections must not last.
const HEAD_TIMEOUT: Duration = Duration::from_secs(3);
/// The maximum size of a review, which contains at most two objects.
const REVIEW_BYTES_MAX: usize = 3 << 20;
/// The lifetime of a connection, which carries one review. The API server never waits longer.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(30);

type AnyError = Box<dyn Error + Send + Sync>;

/// Passes the request of each AdmissionReview to `review`, which returns the reason if it refuses
/// the request.
pub(super) async fn serve(
    port: u16,
    tls_dir: &Path,
    review: impl AsyncFn(&Value) -> Result<(), String>,
) -> Result<(), Failure> {
    acceptor(tls_dir).map_err(|error| Failure::other("load the webhook's certificate", &*error))?;
    let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await;
    let listener =
        listener.map_err(|error| Failure::other(&format!("listen on port {port}"), &error))?;
    let review = &review;
    stream::poll_fn(|context| listener.poll_accept(context).map(Some))
        .for_each_concurrent(CONNECTIONS_MAX, |accepted| async move {
            if let Ok((stream, _)) = accepted {
                // The API server reports a failed call to its own client, and the kubelet's probes
                // close without a handshake.
                let _ = timeout(CONNECTION_TIMEOUT, respond(stream, tls_dir, review)).await;
            }
        })
        .await;
    Ok(())
}

async fn respond(
    stream: TcpStream,
    tls_dir: &Path,
    review: &impl AsyncFn(&Value) -> Result<(), String>,
) -> Result<(), AnyError> {
    let stream = TokioIo::new(timeout(HEAD_TIMEOUT, acceptor(tls_dir)?.accept(stream)).await??);
    let service = service_fn(|request: Request<_>| async move {
        // The API server has no credentials for webhooks by default, but only it knows the path.
        let path = request.uri().path();
        let token = fs::read(tls_dir.join("token"))?;
        if verify_slices_are_equal(path.trim_start_matches('/').as_bytes(), &token).is_err() {
            return Ok(StatusCode::NOT_FOUND.into_response());
        }
        let body = to_bytes(Body::new(request.into_body()), REVIEW_BYTES_MAX).await?;
        let request = serde_json::from_slice::<Value>(&body)?.get_mut("request").map(Value::take);
        let request = request.ok_or("not an AdmissionReview")?;
        let mut response = json!({"uid": request["uid"], "allowed": true});
        if let Err(reason) = review(&request).await {
            response["allowed"] = false.into();
            // With this code, `kubectl drain` and autoscalers try again, as they do for a
            // PodDisruptionBudget.
            let code = StatusCode::TOO_MANY_REQUESTS.as_u16();
            response["status"] =
                json!({"code": code, "reason": "TooManyRequests", "message": reason});
        }
        let version = "admission.k8s.io/v1";
        let body = json!({"apiVersion": version, "kind": "AdmissionReview", "response": response});
        Ok::<_, AnyError>(Json(body).into_response())
    });
    let mut http = http1::Builder::new();
    http.keep_alive(false).timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT);
    Ok(http.serve_connection(stream, service).await?)
}

/// Loads the certificate. Reviews are rare, so each connection reads the current files.
fn acceptor(dir: &Path) -> Result<TlsAcceptor, AnyError> {
    let chain = CertificateDer::pem_file_iter(dir.join("tls.crt"))?.collect::<Result<_, _>>()?;
    let config = ServerConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(chain, PrivateKeyDer::from_pem_file(dir.join("tls.key"))?)?;
    Ok(Arc::new(config).into())
}
