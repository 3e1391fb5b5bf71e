//! Azurite from npm: Microsoft's emulator of Azure Blob Storage.

use super::commands::node_modules;
use crate::process::{Child, Properties, free_port, http, wait};
use anyhow::{Result, ensure};
use aws_lc_rs::hmac;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(120);
const ACCOUNT: &str = "sapwood";
const KEY: &[u8] = b"secret of azurite";
const CONTAINER: &str = "records";

/// A storage account with one empty container. The server is killed on drop.
#[derive(Debug)]
pub struct Azurite {
    _child: Child,
    address: SocketAddr,
    _dir: TempDir,
}

impl Azurite {
    /// Starts the server, and creates the container.
    pub fn start() -> Result<Self> {
        let installed = node_modules("azurite", &["azurite@3.38.0"])?;
        let dir = TempDir::new()?;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let mut command = Command::new("node");
        command
            .current_dir(dir.path())
            .env("AZURITE_ACCOUNTS", format!("{ACCOUNT}:{}", BASE64_STANDARD.encode(KEY)))
            .arg(installed.join("node_modules/azurite/dist/src/blob/main.js"))
            .args(["--blobHost", "127.0.0.1", "--blobPort", &address.port().to_string()])
            .args(["--inMemoryPersistence", "--skipApiVersionCheck", "--disableTelemetry"]);
        let child = Child::start("Azurite", &mut command, &dir.path().join("output.log"))?;
        let serving = wait::until("Azurite to serve", LIMIT, || http::get(address, "/").ok());
        ensure!(serving.is_ok(), "{serving:?}: {}", child.output_tail());
        create_container(address)?;
        Ok(Self { _child: child, address, _dir: dir })
    }

    /// Sets the keys with which a broker uses the container, below this prefix.
    pub fn configure(&self, properties: &mut Properties, prefix: &str) {
        properties
            .set("remote.store.url", &format!("az://{CONTAINER}/{prefix}"))
            .set("remote.store.endpoint", &format!("http://{}/{ACCOUNT}", self.address))
            .set("remote.store.account", ACCOUNT)
            .set("remote.store.secret.key", &BASE64_STANDARD.encode(KEY));
    }
}

/// Sends the request Create Container, signed with the account's key. Azurite accepts any date.
fn create_container(address: SocketAddr) -> Result<()> {
    let headers = "x-ms-date:Thu, 01 Jan 2026 00:00:00 GMT\nx-ms-version:2023-11-03\n";
    let path = format!("/{ACCOUNT}/{CONTAINER}");
    // Eleven standard headers are absent, and leave empty lines.
    let signed = format!("PUT{}{headers}/{ACCOUNT}{path}\nrestype:container", "\n".repeat(12));
    let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, KEY), signed.as_bytes());
    let signature = BASE64_STANDARD.encode(signature);
    let headers =
        format!("{headers}authorization:SharedKey {ACCOUNT}:{signature}\n").replace('\n', "\r\n");
    let created =
        http::request_with(address, "PUT", &format!("{path}?restype=container"), &headers)?;
    ensure!(created.status == 201, "{created:?}");
    Ok(())
}
