//! The instructions that are printed once the files exist.

use std::path::Path;
use std::time::Duration;

use jiff::Timestamp;

use super::renewal::Step;
use super::settings::ClusterSettings;
use super::{ADMIN, MONITORING, PASSWORD_FILE};

pub(super) fn for_new_cluster(settings: &ClusterSettings<'_>) -> String {
    let dir = settings.dir.display();
    let first = &settings.hosts[0];
    let start = start(settings, first);
    let console = settings.http_address(first);
    format!(
        "created the files in {dir}

{start}
The cluster forms once all of its brokers have started. Then log in as the administrator, and create users:

  sapwood profile create admin --command-config {dir}/{ADMIN}
  sapwood user create prometheus --password-file {dir}/{MONITORING}/{PASSWORD_FILE}
  sapwood acl create --allow prometheus --operation describe --cluster
  sapwood user create ada
  sapwood acl create --allow ada --producer --consumer --topic logs --group '*'

The console is at https://{console}/. The user admin can log in with the password in {ADMIN}.
{MONITORING}/ has the files for Prometheus and Grafana, and clients.md has the settings for clients.
Keep ca.key away from the brokers: it can sign certificates for any host.
"
    )
}

/// Returns the instructions for adding these hosts, of which there must be at least one.
pub(super) fn for_new_brokers(settings: &ClusterSettings<'_>, hosts: &[String]) -> String {
    let dir = settings.dir.display();
    let start = start(settings, &hosts[0]);
    let allowed: String = hosts.iter().map(|host| format!(" --allow User:CN={host}")).collect();
    let targets: Vec<String> = hosts.iter().map(|host| settings.http_address(host)).collect();
    let targets = targets.join(", ");
    format!(
        "created the files in {dir}

Before a new broker can join, authorize it as the administrator:

  sapwood --command-config {dir}/{ADMIN} acl create{allowed} --cluster --operation cluster-action

{start}
Then add {targets} to the targets in prometheus.yml.
"
    )
}

const COPY_CERTIFICATES: &str = "\
Copy each HOST.pem over the file on its host, with the same owner and mode.
The broker loads it within seconds, without a restart.";

/// Returns the instructions after new certificates. `ends` is the expiry of their authority, as the
/// time since 1970.
pub(super) fn for_renewal(dir: &Path, hosts: &[String], ends: Option<Duration>) -> String {
    let ends = ends.and_then(|ends| Timestamp::from_second(ends.as_secs().try_into().ok()?).ok());
    let ends = ends.map_or_else(String::new, |ends| {
        let day = ends.strftime("%F");
        format!(
            "The authority expires on {day}. Replace it before then: see --replace-authority.\n"
        )
    });
    format!(
        "renewed the certificates of {} in {}\n\n{COPY_CERTIFICATES}\nClients need no change.\n{ends}",
        hosts.join(", "),
        dir.display()
    )
}

/// Returns the instructions after a step of replacing the authority.
pub(super) fn after_step(dir: &Path, step: Step, hosts: &[String]) -> String {
    let dir = dir.display();
    let hosts = hosts.join(", ");
    match step {
        Step::Add => format!(
            "step 1 of 3: {dir}/ca.pem trusts the old authority and a new one

Copy ca.pem to every broker ({hosts}), every client and Prometheus.
Brokers load it without a restart, but most clients need one.
After the next step, a client with the old file cannot connect.
When all of them have the new file, run:

  sapwood server secure {dir} --replace-authority switch
"
        ),
        Step::Switch => format!(
            "step 2 of 3: the certificates of {hosts} in {dir} are from the new authority

{COPY_CERTIFICATES}
If you have signed certificates of clients with ca.key, sign them again.
When no certificate from the old authority is in use, run:

  sapwood server secure {dir} --replace-authority retire
"
        ),
        Step::Retire => format!(
            "step 3 of 3: {dir}/ca.pem no longer trusts the old authority

Copy ca.pem to every broker ({hosts}), every client and Prometheus.
Open connections stay open. If the old key was stolen, restart the brokers one at a time.
"
        ),
    }
}

fn start(settings: &ClusterSettings<'_>, host: &str) -> String {
    let dir = settings.broker_dir.display();
    // Without --no-block, systemctl would wait on the first host until the others have started.
    format!(
        "Each host needs ca.pem, HOST.pem and HOST.properties in {dir}, and empty log directories if it joins other hosts.
Start each broker with its own file:

  sapwood server start --config {dir}/{host}.properties

or, with the Debian or RPM package, whose service cannot read home directories (see --broker-dir):

  chgrp sapwood {dir}/{host}.pem && chmod 640 {dir}/{host}.pem
  install -g sapwood -m 640 {dir}/{host}.properties /etc/sapwood/server.properties
  systemctl enable sapwood && systemctl restart --no-block sapwood
  systemctl status sapwood
"
    )
}
