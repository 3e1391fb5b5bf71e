//! The system tier (`tests/run system`): power cuts, namespaces, packages, and long operations on
//! clusters. It needs Linux and root.

mod cluster;
mod comparison;
mod crash;
mod cuts;
mod health_report;
mod honest;
mod hostile;
mod hung_disk;
mod packages;
mod packages_shipped;
mod partitions;
mod readme;
mod secure;
mod sick;
