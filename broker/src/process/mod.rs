//! The process of a broker: it joins the server, the console, the schema registry and the ZooKeeper
//! service, and handles logging and signals.

mod allocator;
mod demo;
mod dev;
mod dev_banner;
mod dev_cluster;
mod dev_member;
mod logging;
mod monitoring;
mod registry_port;
mod registry_proxy;
mod running;
mod signals;
pub mod start;
mod supervisor;

pub use dev::DevOptions;
pub use running::Running;
