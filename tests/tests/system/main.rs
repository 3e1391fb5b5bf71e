//! The system tier (`tests/run system`): power cuts, namespaces, packages, and long operations on
//! clusters. It needs Linux and root.

mod benign_tenant;
mod cluster;
mod comparison;
mod crash;
mod gray_failures;
mod health_report;
mod hostile;
mod hung_disk;
mod leader_isolation;
mod packages;
mod packages_shipped;
mod partitions;
mod readme;
mod safe_defaults;
mod secure;
mod wheel;
