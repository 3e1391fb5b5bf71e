//! `sapwood server secure`: creates everything that a broker needs to run securely outside a
//! private network.

mod authority;
mod files;
mod instructions;
mod renewal;
mod settings;

use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use cli::Failure;
use client::platform::Random;
use client::properties::Properties;

use super::generate::{PASSWORD_FILE, monitoring_files};
use authority::Authority;
use files::{Files, Readers};
use renewal::Step;
use settings::{ClusterSettings, HTTP_PORT};

/// The administrator's settings. If this file exists, the directory already describes a cluster.
const ADMIN: &str = "admin.properties";

/// The subdirectory with the files for Prometheus and Grafana.
const MONITORING: &str = "monitoring";

/// Create a certificate authority, a certificate for each broker, a first administrator, and a
/// matching configuration
///
/// Brokers with this configuration require a password and TLS, and authorize clients by access
/// control lists. The directory contains a configuration file HOST.properties for each broker,
/// admin.properties for the administrator's tools, clients.md with settings for clients in other
/// languages, and monitoring/ with the files for Prometheus and Grafana. With three or more hosts,
/// topics have three replicas, of which two must be in sync.
///
/// To add a broker later, run the command again with the same directory and the new host. It reuses
/// the authority, the passwords, the ports and the brokers' directory. Only --renew and
/// --replace-authority replace existing files.
#[derive(Debug, Args)]
pub struct Secure {
    /// The directory, which is created if it does not exist
    dir: PathBuf,
    /// The host name at which clients reach a broker; may be repeated, once for each broker
    /// [default: localhost]
    #[arg(long = "host", value_name = "HOST")]
    hosts: Vec<String>,
    /// The port for clients; controllers use the next one
    #[arg(long, value_name = "PORT", default_value_t = 9092, value_parser = clap::value_parser!(u16).range(1..65_535))]
    port: u16,
    /// The HTTPS port for the console, the metrics and the health checks
    #[arg(long, value_name = "PORT", default_value_t = HTTP_PORT, value_parser = clap::value_parser!(u16).range(1..))]
    http_port: u16,
    /// The directory on the brokers' hosts to which you will copy their files, such as /etc/sapwood
    /// [default: DIR]
    #[arg(long, value_name = "PATH", value_parser = absolute_path)]
    broker_dir: Option<PathBuf>,
    /// The group, by name or number, that may read the files of the brokers [default: sapwood, if
    /// it exists and you are root]
    #[arg(long, value_name = "GROUP")]
    group: Option<String>,
    /// Give every broker in DIR, or those of --host, a new key and certificate; running brokers
    /// load them without a restart
    #[arg(long, conflicts_with_all = ["port", "http_port", "broker_dir"])]
    renew: bool,
    /// Replace the certificate authority without an outage, in three steps; each prints what to do
    /// before the next
    #[arg(long, value_name = "STEP", conflicts_with_all = ["renew", "hosts", "port", "http_port", "broker_dir"])]
    replace_authority: Option<Step>,
}

impl Secure {
    /// Creates the files, and prints what to do with them.
    pub fn run(&self) -> ExitCode {
        super::run_with_output(|out| {
            if [self.port, self.port + 1].contains(&self.http_port) {
                let what = format!("--http-port {} is also a port of the brokers", self.http_port);
                return Err(Failure::usage(what).advise("choose another --http-port or --port"));
            }
            if (self.renew || self.replace_authority.is_some()) && !self.dir.is_dir() {
                return Err(Failure::missing(format!("{} is not a directory", self.dir.display())));
            }
            let files = Files::open(&self.dir, self.group.as_deref())?;
            let mut seen = BTreeSet::new();
            let hosts: Vec<String> =
                self.hosts.iter().filter(|host| seen.insert(*host)).cloned().collect();
            if let Some(step) = self.replace_authority {
                return Ok(out.write_all(renewal::replace_authority(&files, step)?.as_bytes())?);
            }
            if self.renew {
                return Ok(out.write_all(renewal::renew(&files, &hosts)?.as_bytes())?);
            }
            if files.dir.join(ADMIN).exists() {
                extend(&files, hosts, out)
            } else {
                self.create_cluster(&files, hosts, out)
            }
        })
    }

    /// Creates the files of a new cluster.
    fn create_cluster(
        &self,
        files: &Files,
        mut hosts: Vec<String>,
        out: &mut dyn Write,
    ) -> Result<(), Failure> {
        if hosts.is_empty() {
            hosts.push("localhost".into());
        }
        let authority = Authority::new(None)
            .map_err(|error| Failure::other("create a certificate authority", &error))?;
        let random = Random::system();
        let settings = ClusterSettings {
            dir: &files.dir,
            broker_dir: self.broker_dir.clone().unwrap_or_else(|| files.dir.clone()),
            hosts,
            port: self.port,
            http_port: self.http_port,
            admin: random.text(),
            broker: ("broker".into(), random.text()),
            encoder_secret: random.text(),
        };
        files.create("ca.pem", &authority.certificate(), Readers::Everyone)?;
        files.create("ca.key", &authority.key(), Readers::Owner)?;
        add_nodes(files, &authority, &settings, (1..).zip(&settings.hosts))?;
        let monitoring = Files::open(&files.dir.join(MONITORING), None)?;
        let targets = settings.hosts.iter().map(|host| settings.http_address(host)).collect();
        for (name, text) in monitoring_files(targets, &random.text(), &authority.certificate()) {
            let readers = if name == PASSWORD_FILE { Readers::Owner } else { Readers::Everyone };
            monitoring.create(name, &text, readers)?;
        }
        files.create(ADMIN, &settings.client(), Readers::Owner)?;
        files.create("clients.md", &settings.clients(), Readers::Everyone)?;
        Ok(out.write_all(instructions::for_new_cluster(&settings).as_bytes())?)
    }
}

fn absolute_path(text: &str) -> Result<PathBuf, &'static str> {
    let path = PathBuf::from(text);
    if path.is_absolute() { Ok(path) } else { Err("the path must begin with /") }
}

/// Creates the files for additional brokers in the cluster that the directory describes.
fn extend(files: &Files, mut hosts: Vec<String>, out: &mut dyn Write) -> Result<(), Failure> {
    let dir = &files.dir;
    hosts.retain(|host| !dir.join(format!("{host}.properties")).exists());
    if hosts.is_empty() {
        return Err(Failure::failed(format!(
            "{} already contains a cluster's files",
            dir.display()
        ))
        .advise("add a broker with --host NAME, renew the certificates with --renew, or choose another directory"));
    }
    let authority = files.authority("ca.key")?;
    let admin = Properties::parse(files.read(ADMIN)?.as_bytes()).ok();
    let nodes = files.properties();
    let settings =
        admin.and_then(|admin| ClusterSettings::parse(dir, &admin, &nodes)).ok_or_else(|| {
            Failure::failed(format!("cannot find the hosts and passwords in {}", dir.display()))
                .advise("restore admin.properties and one broker's file to their original state")
        })?;
    let ids = nodes.iter().filter_map(|node| node.get("node.id")?.parse().ok());
    let last = ids.fold(settings.hosts.len(), usize::max);
    add_nodes(files, &authority, &settings, (last + 1..).zip(&hosts))?;
    Ok(out.write_all(instructions::for_new_brokers(&settings, &hosts).as_bytes())?)
}

/// Creates the certificate and the configuration of each node, given its id and its host.
fn add_nodes<'a>(
    files: &Files,
    authority: &Authority,
    settings: &ClusterSettings<'_>,
    nodes: impl Iterator<Item = (usize, &'a String)>,
) -> Result<(), Failure> {
    for (id, host) in nodes {
        let failed = |error| Failure::other(&format!("create a certificate for {host}"), &error);
        let identity = authority.sign(host).map_err(failed)?;
        files.create(&format!("{host}.pem"), &identity, Readers::Brokers)?;
        files.create(
            &format!("{host}.properties"),
            &settings.broker(host, id),
            Readers::Brokers,
        )?;
    }
    Ok(())
}
