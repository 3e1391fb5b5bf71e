//! `sapwood kubernetes prepare`: completes a broker's configuration with the facts that are known
//! only once its pod has a node.

use std::fmt::Write;
use std::fs;
use std::path::PathBuf;

use clap::Args;
use cli::Failure;
use serde_json::Value;

use super::api::{Api, Object};
use super::{POLL_INTERVAL, node_id};

const CLIENT_MEMORY_KEY: &str = "client.memory.max.bytes";

/// The arguments of `sapwood kubernetes prepare`.
#[derive(Debug, Args)]
pub struct Prepare {
    /// Name of this pod, which replaces %{pod} in the template
    #[arg(long)]
    pod: String,
    /// Name of this pod's node
    #[arg(long)]
    node: String,
    /// Number of pods that are controllers
    #[arg(long, value_name = "N")]
    controllers: i32,
    /// Label of the node that becomes broker.rack
    #[arg(long, value_name = "LABEL")]
    rack_label: Option<String>,
    /// Memory that the pod has requested, of which clients get a quarter unless the template sets
    /// client.memory.max.bytes
    #[arg(long, value_name = "BYTES")]
    memory: Option<u64>,
    /// Directory with controller.properties and broker.properties, in which %{load-balancer},
    /// %{node-address} and %{node-port} are replaced too
    #[arg(long, value_name = "DIR")]
    templates: PathBuf,
    /// File to write
    #[arg(long, value_name = "FILE")]
    output: PathBuf,
}

impl Prepare {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let id = node_id(&self.pod)?;
        let role = if id.get() < self.controllers { "controller" } else { "broker" };
        let path = self.templates.join(format!("{role}.properties"));
        let template = fs::read_to_string(&path)
            .map_err(|error| Failure::other(&format!("read {}", path.display()), &error))?;
        let mut text = format!("node.id={id}\n");
        if let Some(label) = &self.rack_label {
            match self.node().await?["metadata"]["labels"][label].as_str() {
                Some(rack) => writeln!(text, "broker.rack={rack}").expect("a string can grow"),
                None => {
                    eprintln!("node {} has no label {label}: the broker has no rack", self.node)
                }
            }
        }
        // Without a limit, the broker would take a quarter of the node. A request of 0 is none.
        if let Some(bytes) = self.memory.filter(|bytes| *bytes > 0)
            && !template.lines().any(|line| line.starts_with(CLIENT_MEMORY_KEY))
        {
            writeln!(text, "{CLIENT_MEMORY_KEY}={}", bytes / 4).expect("a string can grow");
        }
        text += &template.replace("%{pod}", &self.pod);
        if text.contains("%{load-balancer}") {
            text = text.replace("%{load-balancer}", &self.load_balancer().await?);
        }
        if text.contains("%{node-address}") {
            text = text.replace("%{node-address}", &self.node_address().await?);
        }
        if text.contains("%{node-port}") {
            text = text.replace("%{node-port}", &self.node_port().await?.to_string());
        }
        fs::write(&self.output, text)
            .map_err(|error| Failure::other(&format!("write {}", self.output.display()), &error))
    }

    /// Waits until the pod's Service has a load balancer, and returns its host.
    async fn load_balancer(&self) -> Result<String, Failure> {
        eprintln!("waiting for the load balancer of Service {}", self.pod);
        loop {
            let service = self.service().await?;
            let ingress = &service["status"]["loadBalancer"]["ingress"][0];
            if let Some(host) = ingress["hostname"].as_str().or(ingress["ip"].as_str()) {
                return Ok(in_url(host));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn node_address(&self) -> Result<String, Failure> {
        let node = self.node().await?;
        let of_type = |wanted: &str| {
            let mut addresses = node["status"]["addresses"].as_array()?.iter();
            addresses.find(|address| address["type"] == wanted)?["address"].as_str()
        };
        let address = of_type("ExternalIP").or_else(|| of_type("InternalIP")).map(in_url);
        address.ok_or_else(|| Failure::failed(format!("node {} has no IP address", self.node)))
    }

    async fn node_port(&self) -> Result<u64, Failure> {
        let port = self.service().await?["spec"]["ports"][0]["nodePort"].as_u64();
        port.ok_or_else(|| Failure::failed(format!("Service {} has no node port", self.pod)))
    }

    async fn node(&self) -> Result<Value, Failure> {
        Api::of_this_pod()?.get(Object::Node(&self.node)).await
    }

    async fn service(&self) -> Result<Value, Failure> {
        Api::of_this_pod()?.get(Object::Service(&self.pod)).await
    }
}

/// Puts an IPv6 address in brackets.
fn in_url(host: &str) -> String {
    if host.contains(':') { format!("[{host}]") } else { host.to_owned() }
}
