//! Sapwood's own commands, with one file or directory each.
//!
//! Each command is a struct of arguments with a `run` method, which prints to the given output. On
//! error, it returns a [`Failure`], which says what failed, why, and how to fix it, and carries one
//! of these exit codes:
//!
//! | code | meaning |
//! |---|---|
//! | 0 | success |
//! | 1 | failure |
//! | 2 | invalid command line; for `cluster diff`, only a difference |
//! | 3 | something does not exist, or already exists |
//! | 4 | not authorized |
//! | 5 | no broker was reachable, or none responded in time |
//! | 10 | the cluster responded, but has a problem (`cluster health`, `doctor`, `group lag --max`) |

mod acl;
mod client;
mod cluster;
mod configs;
mod doctor;
mod group;
mod health_report;
mod link;
pub(crate) mod placement;
mod profile;
mod queue;
mod quota;
mod schema;
mod top;
pub(crate) mod topic;
mod txn;
mod user;
mod version;

use std::io::Write;

use clap::Subcommand;

use crate::failure::Failure;
pub use cluster::node_can_stop;
pub use link::{Link, require_link};

/// The commands for clusters.
#[derive(Debug, Subcommand)]
pub enum Commands {
    /// Create, list, describe and delete topics; write and read their records
    #[command(subcommand)]
    Topic(topic::Topic),
    /// List, describe, configure, rewind and delete groups
    #[command(subcommand)]
    Group(group::Group),
    /// Create queues, and replay their dead letters
    #[command(subcommand)]
    Queue(queue::Queue),
    /// Register, check, compare and import the schemas of records
    #[command(subcommand)]
    Schema(schema::Schema),
    /// List the clients, with their traffic, their throttle times and their errors
    #[command(subcommand)]
    Client(client::Client),
    /// Watch the topics, partitions, clients and groups on a live screen
    Top(top::Top),
    /// List transactions and abort them
    #[command(subcommand)]
    Txn(txn::Txn),
    /// Manage users and their passwords
    #[command(subcommand)]
    User(user::User),
    /// Manage access control lists
    #[command(subcommand)]
    Acl(acl::AclCommand),
    /// Manage quotas, which limit the load from clients
    #[command(subcommand)]
    Quota(quota::Quota),
    /// Inspect and manage a cluster and its brokers
    #[command(subcommand)]
    Cluster(cluster::Cluster),
    /// Diagnose problems with this machine, the network and the cluster
    Doctor(doctor::Doctor),
    /// Store the addresses and settings of clusters under names
    #[command(subcommand)]
    Profile(profile::Profile),
    /// Show the version
    #[command(display_order = 100)]
    Version(version::Version),
}

impl Commands {
    /// Runs the command, and prints to `out`.
    pub async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        match self {
            Self::Topic(topic) => topic.run(out).await,
            Self::Group(group) => group.run(out).await,
            Self::Queue(queue) => queue.run(out).await,
            Self::Schema(schema) => schema.run(out).await,
            Self::Client(client) => client.run(out).await,
            Self::Top(top) => top.run(out).await,
            Self::Txn(txn) => txn.run(out).await,
            Self::User(user) => user.run(out).await,
            Self::Acl(acl) => acl.run(out).await,
            Self::Quota(quota) => quota.run(out).await,
            Self::Cluster(cluster) => cluster.run(out).await,
            Self::Doctor(doctor) => doctor.run(out).await,
            Self::Version(version) => version.run(out).await,
            Self::Profile(profile) => profile.run(out),
        }
    }

    /// Returns whether the output has the bytes of records, which must not be escaped.
    pub(crate) fn prints_records(&self) -> bool {
        matches!(self, Self::Topic(topic) if topic.prints_records())
    }
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};

    use super::*;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(subcommand)]
        commands: Commands,
    }

    fn accepts(line: &str) -> bool {
        let arguments = std::iter::once("sapwood").chain(line.split(' '));
        Line::try_parse_from(arguments).is_ok()
    }

    #[test]
    fn the_flags_of_each_command_are_unique() {
        Line::command().debug_assert();
    }

    #[test]
    fn documented_command_lines_parse() {
        for line in [
            "topic create a b -p 3 -r 2 -c retention.ms=1000 -c cleanup.policy=compact --if-not-exists",
            "topic create a --partitions 1 --replication-factor 1 --bootstrap-server h:1,i:2",
            "topic ls ^logs -o json -b h:1",
            "topic describe a -p --output table",
            "topic produce a -k : -H a=1 -H b:2 -z zstd --acks all -p 0 --timeout 5s",
            "topic produce a --acks -1",
            "topic consume a b -o -10 -n 5 -e -f %v\\n",
            "topic consume a -o @-1h -p 0,2 -J",
            "topic consume a -g g --offset start --read-committed",
            "topic delete a -y",
            "topic produce a --schema --key-schema ids:2 --message Order",
            "schema register s f --type protobuf --reference a.proto=a:1 --reference b=:.c:b",
            "schema check",
            "schema check s:latest f -o json --registry http://h:1",
            "schema config s --compatibility full --mode readonly",
            "schema import --from http://h:1 --follow --interval 1s",
            "group list -o name",
            "queue create q -g g -p 2 --lock-duration 10m --delivery-limit 3 --backoff 5s --key-order --group-config a=b",
            "queue replay g -n 5 --from-start --partitioner crc32 --dry-run -o json",
            "group describe g h --brokers h:1",
        ] {
            assert!(accepts(line), "{line}");
        }
        for line in [
            "topic create",
            "topic create a -p 0",
            "topic create a -c novalue",
            "topic consume a -o nowhere",
            "topic consume a -g g -p 1",
            "topic produce a --acks 2",
            "topic produce a --message Order",
            "queue create a b",
            "queue replay g --partitioner random",
            "schema get",
            "schema check s",
            "schema check s f --accept-losses",
            "schema config --mode closed",
            "topic list -o xml",
            "topic list --timeout soon",
        ] {
            assert!(!accepts(line), "{line}");
        }
    }
}
