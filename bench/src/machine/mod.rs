//! The machine on which a run takes place.
//!
//! Figures are worthless without their environment: [`Environment`] contains what a reader must know to trust or reproduce them.
//! [`BrokerProcess`] is the broker's process, if it runs on the same machine. Results include its resource usage as well as the clients'.

mod broker_process;
mod environment;
mod files;
mod usage;

pub use broker_process::BrokerProcess;
pub use environment::Environment;
pub use usage::Usage;
