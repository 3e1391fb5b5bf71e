//! The instructions that are printed once the files exist.

use super::lines::ClusterSettings;
use super::{ADMIN, MONITORING, PASSWORD_FILE};

pub(super) fn for_new_cluster(settings: &ClusterSettings<'_>) -> String {
    let (dir, first) = (settings.dir.display(), &settings.hosts[0]);
    let (start, console) = (start(settings, first), settings.http_address(first));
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
    let (dir, start) = (settings.dir.display(), start(settings, &hosts[0]));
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
