//! SeaweedFS from conda-forge: a real S3 server.

use super::conda;
use crate::process::{Child, Properties, free_port, http, wait};
use anyhow::{Result, ensure};
use serde_json::json;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(120);

const ARGUMENTS: &str = "server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.peers=none \
    -master.telemetry=false -master.volumeSizeLimitMB=64 -volume.max=64 -volume.minFreeSpace=0 \
    -filer.localSocket=filer.sock -s3 -s3.config=identities.json -s3.localSocket=s3.sock \
    -s3.port.iceberg=0";

/// An S3 server with one empty bucket. It is killed on drop.
#[derive(Debug)]
pub struct SeaweedFs {
    _child: Child,
    address: SocketAddr,
    _dir: TempDir,
}

impl SeaweedFs {
    /// The name of the bucket.
    pub const BUCKET: &str = "records";
    /// The access key that may read, write, list and delete objects.
    pub const WRITER: &str = "key-of-the-writer";
    /// The access key that may only read and list objects.
    pub const READER: &str = "key-of-the-reader";
    /// The secret of both access keys.
    pub const SECRET: &str = "secret-of-seaweedfs";

    /// Returns the path of `weed`, which is linked statically.
    pub fn program() -> Result<PathBuf> {
        Ok(conda::environment("seaweedfs", &["seaweedfs=4.18"])?.join("bin/weed"))
    }

    /// Starts the server, and waits until it serves the bucket.
    pub fn start() -> Result<Self> {
        let weed = Self::program()?;
        let dir = TempDir::new()?;
        // Neither is an administrator, for whom a PUT would create a missing bucket.
        let identities = json!({"identities": [
            identity(Self::WRITER, &["Read", "List", "Write"]),
            identity(Self::READER, &["Read", "List"]),
        ]});
        fs::write(dir.path().join("identities.json"), identities.to_string())?;
        let master = free_port();
        let filer = free_port();
        let s3 = free_port();
        let ports = [("master", master), ("volume", free_port()), ("filer", filer), ("s3", s3)];
        let mut command = Command::new(weed);
        command.current_dir(dir.path()).args(ARGUMENTS.split(' '));
        for (part, port) in ports {
            command.arg(format!("-{part}.port={port}"));
            command.arg(format!("-{part}.port.grpc={}", free_port()));
        }
        let child = Child::start("SeaweedFS", &mut command, &dir.path().join("output.log"))?;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, s3));
        let serving = wait::until("SeaweedFS to serve", LIMIT, || http::get(address, "/").ok());
        ensure!(serving.is_ok(), "{serving:?}: {}", child.output_tail());
        let bucket = format!("/buckets/{}/", Self::BUCKET);
        let created = http::request((Ipv4Addr::LOCALHOST, filer).into(), "POST", &bucket)?;
        ensure!(created.status == 201, "{created:?}: {}", child.output_tail());
        // Until the bucket has a volume, a write may fail.
        let assign = format!("/dir/assign?collection={}", Self::BUCKET);
        let assigned = || http::get((Ipv4Addr::LOCALHOST, master).into(), &assign).ok();
        let has_volume =
            wait::until("a volume", LIMIT, || assigned().filter(|it| it.status == 200));
        ensure!(has_volume.is_ok(), "{has_volume:?}: {}", child.output_tail());
        Ok(Self { _child: child, address, _dir: dir })
    }

    /// Sets the keys with which a broker uses the bucket, below this prefix.
    pub fn configure(&self, properties: &mut Properties, prefix: &str) {
        properties
            .set("remote.store.url", &format!("s3://{}/{prefix}", Self::BUCKET))
            .set("remote.store.endpoint", &format!("http://{}", self.address))
            .set("remote.store.access.key", Self::WRITER)
            .set("remote.store.secret.key", Self::SECRET);
    }
}

fn identity(access_key: &str, actions: &[&str]) -> serde_json::Value {
    let credentials = json!([{"accessKey": access_key, "secretKey": SeaweedFs::SECRET}]);
    json!({"name": access_key, "credentials": credentials, "actions": actions})
}
