//! `sapwood server secure`: creates everything that a broker needs to run securely outside a private network.

mod authority;
mod files;
mod lines;

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Write};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use cli::Failure;
use client::platform::Random;
use client::properties::Properties;

use authority::Authority;
use files::{Files, Readers};
use lines::ClusterSettings;

/// The administrator's settings. If this file exists, the directory already describes a cluster.
const ADMIN: &str = "admin.properties";

/// Create a certificate authority, a certificate for each broker, a first administrator, and a matching configuration
///
/// Brokers with this configuration require a password and TLS, and authorize clients by access control lists. The
/// directory contains a configuration file HOST.properties for each broker, admin.properties for the administrator's
/// tools, and clients.md with settings for clients in other languages. With three or more hosts, topics have three
/// replicas, of which two must be in sync.
///
/// To add a broker later, run the command again with the same directory and the new host. It reuses the authority, the
/// passwords and the port. Existing files are never replaced.
#[derive(Debug, Args)]
pub struct Secure {
    /// The directory, which is created if it does not exist
    dir: PathBuf,
    /// The host name at which clients reach a broker; may be repeated, once for each broker [default: localhost]
    #[arg(long = "host", value_name = "HOST")]
    hosts: Vec<String>,
    /// The port for clients; controllers use the next one
    #[arg(long, value_name = "PORT", default_value_t = 9093, value_parser = clap::value_parser!(u16).range(1..65_535))]
    port: u16,
    /// The group, by name or number, that may read the files of the brokers [default: sapwood, if it exists and you are root]
    #[arg(long, value_name = "GROUP")]
    group: Option<String>,
}

impl Secure {
    /// Creates the files, and prints what to do with them.
    pub fn run(&self) -> ExitCode {
        super::run_with_output(|out| {
            let files = Files::open(&self.dir, self.group.as_deref())?;
            let mut seen = BTreeSet::new();
            let hosts = self.hosts.iter().filter(|host| seen.insert(*host)).cloned().collect();
            match files.dir.join(ADMIN).exists() {
                false => self.create_cluster(&files, hosts, out),
                true => extend(&files, hosts, out),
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
        let (random, dir, port) = (Random::system(), &files.dir, self.port);
        let settings =
            ClusterSettings { dir, hosts, port, admin: random.text(), broker: random.text() };
        files.create("ca.pem", &authority.certificate(), Readers::Everyone)?;
        files.create("ca.key", &authority.key(), Readers::Owner)?;
        add_nodes(files, &authority, &settings, (1..).zip(&settings.hosts))?;
        files.create(ADMIN, &settings.client(), Readers::Owner)?;
        files.create("clients.md", &settings.clients(), Readers::Everyone)?;

        explain_start(files, &settings.hosts[0], out)?;
        let admin = format!("sapwood --command-config {}", dir.join(ADMIN).display());
        writeln!(out, "Then, as the administrator:\n\n  {admin} user create ada")?;
        writeln!(
            out,
            "  {admin} acl create --allow ada --producer --consumer --topic logs --group '*'\n"
        )?;
        writeln!(
            out,
            "Keep ca.key away from the brokers: it can sign certificates for any host. clients.md has the settings for clients."
        )?;
        Ok(())
    }
}

/// Creates the files for additional brokers in the cluster that the directory describes.
fn extend(files: &Files, mut hosts: Vec<String>, out: &mut dyn Write) -> Result<(), Failure> {
    let dir = &files.dir;
    hosts.retain(|host| !dir.join(format!("{host}.properties")).exists());
    let Some(first) = hosts.first() else {
        return Err(Failure::failed(format!(
            "{} already contains a cluster's files",
            dir.display()
        ))
        .advise("add a broker with --host NAME, or choose another directory"));
    };
    let read = |name: &str| {
        fs::read_to_string(dir.join(name)).map_err(|error| {
            Failure::other(&format!("read {}", dir.join(name).display()), &error)
                .advise("restore the file: it is required to add a broker")
        })
    };
    let authority = Authority::new(Some(&read("ca.key")?))
        .map_err(|error| Failure::other("use ca.key", &error))?;
    let (admin, nodes) = (Properties::parse(read(ADMIN)?.as_bytes()).ok(), files.properties());
    let settings =
        admin.and_then(|admin| ClusterSettings::parse(dir, &admin, &nodes)).ok_or_else(|| {
            Failure::failed(format!("cannot find the hosts and passwords in {}", dir.display()))
                .advise("restore admin.properties and one broker's file to their original state")
        })?;
    let ids = nodes.iter().filter_map(|node| node.get("node.id")?.parse().ok());
    let last = ids.fold(settings.hosts.len(), usize::max);
    add_nodes(files, &authority, &settings, (last + 1..).zip(&hosts))?;

    explain_start(files, first, out)?;
    let allowed: String = hosts.iter().map(|host| format!(" --allow User:CN={host}")).collect();
    writeln!(out, "Before a new broker can join, authorize it as the administrator:\n")?;
    writeln!(
        out,
        "  sapwood --command-config {} acl create{allowed} --cluster --operation cluster-action",
        dir.join(ADMIN).display()
    )?;
    Ok(())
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

fn explain_start(files: &Files, host: &str, out: &mut dyn Write) -> io::Result<()> {
    let (dir, file) = (files.dir.display(), format!("{host}.properties"));
    writeln!(out, "created the files in {dir}. Start each broker with its own file:\n")?;
    writeln!(out, "  sapwood server start --config {dir}/{file}\n")?;
    writeln!(out, "or, with the Debian package:\n")?;
    writeln!(out, "  cp {dir}/{file} /etc/sapwood/server.properties && systemctl restart sapwood\n")
}
