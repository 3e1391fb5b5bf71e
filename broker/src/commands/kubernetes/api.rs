//! A client for the API server of Kubernetes, which authenticates with the pod's service account.

use std::{env, fs};

use bytes::Bytes;
use cli::Failure;
use client::address::Address;
use client::tls::{Passwords, Store, TlsOptions};
use client::url::{exchange, http_client};
use reqwest::{Client, Method};
use serde_json::Value;

const ACCOUNT_DIR: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// An object, by its name. All but nodes are in the namespace of this pod.
#[derive(Clone, Copy, Debug)]
pub(super) enum Object<'a> {
    Lease(&'a str),
    Node(&'a str),
    Pod(&'a str),
    Service(&'a str),
    StatefulSet(&'a str),
}

/// The API server of the cluster in which this process runs.
#[derive(Debug)]
pub(super) struct Api {
    address: Address,
    client: Client,
    namespace: String,
}

impl Api {
    pub(super) fn of_this_pod() -> Result<Self, Failure> {
        let host = env::var("KUBERNETES_SERVICE_HOST").ok();
        let port = env::var("KUBERNETES_SERVICE_PORT").ok().and_then(|port| port.parse().ok());
        let Some((host, port)) = host.zip(port) else {
            return Err(Failure::usage("this command runs only in a pod of Kubernetes")
                .because("KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set"));
        };
        let trusted = Store::of(Some(&account_file("ca.crt")?), None)
            .and_then(|store| store.map(|store| store.trusted(Passwords::default())).transpose())
            .map_err(|error| Failure::other("read the API server's certificate", &error))?;
        let tls = TlsOptions { trusted, ..TlsOptions::default() }
            .into_config()
            .map_err(|error| Failure::other("use the API server's certificate", &error))?;
        let client = http_client(tls).no_proxy().build();
        let client = client.map_err(|error| Failure::other("create an HTTP client", &error))?;
        let namespace = account_file("namespace")?;
        Ok(Self { address: Address::new(&host, port), client, namespace })
    }

    /// Returns an object, or `Null` if it does not exist.
    pub(super) async fn find(&self, object: Object<'_>) -> Result<Value, Failure> {
        match self.get(object).await {
            Err(failure) if failure.exit() == cli::Exit::Existence => Ok(Value::Null),
            other => other,
        }
    }

    pub(super) async fn get(&self, object: Object<'_>) -> Result<Value, Failure> {
        self.send(Method::GET, object, Bytes::new()).await
    }

    /// Applies a JSON merge patch. A patch with `metadata.resourceVersion` fails if the object has
    /// changed since that version.
    pub(super) async fn patch(&self, object: Object<'_>, patch: &Value) -> Result<(), Failure> {
        self.send(Method::PATCH, object, patch.to_string().into()).await.map(drop)
    }

    async fn send(&self, verb: Method, object: Object<'_>, body: Bytes) -> Result<Value, Failure> {
        let path = self.path(object);
        let operation = format!("{verb} {path}");
        let request = self
            .client
            .request(verb, format!("https://{}{path}", self.address))
            // The kubelet replaces the token before it expires.
            .header("authorization", format!("Bearer {}", account_file("token")?))
            .header("content-type", "application/merge-patch+json")
            .body(body);
        let response = exchange(request).await;
        let (status, body) = response.map_err(|error| Failure::other(&operation, &error))?;
        let body = serde_json::from_slice::<Value>(&body);
        if status.is_success() {
            return body.map_err(|error| Failure::other(&operation, &error));
        }
        let failure = if status == 404 { Failure::missing } else { Failure::failed };
        let body = body.unwrap_or_default();
        Err(failure(format!("cannot {operation}"))
            .because(body["message"].as_str().unwrap_or(status.as_str())))
    }

    fn path(&self, object: Object<'_>) -> String {
        let (group, kind, name) = match object {
            Object::Node(name) => return format!("/api/v1/nodes/{name}"),
            Object::Lease(name) => ("apis/coordination.k8s.io", "leases", name),
            Object::Pod(name) => ("api", "pods", name),
            Object::Service(name) => ("api", "services", name),
            Object::StatefulSet(name) => ("apis/apps", "statefulsets", name),
        };
        format!("/{group}/v1/namespaces/{}/{kind}/{name}", self.namespace)
    }
}

fn account_file(name: &str) -> Result<String, Failure> {
    let path = format!("{ACCOUNT_DIR}/{name}");
    let text = fs::read_to_string(&path);
    Ok(text.map_err(|error| Failure::other(&format!("read {path}"), &error))?.trim().to_owned())
}
