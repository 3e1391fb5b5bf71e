//! The machine on which a run takes place.
//!
//! [`Environment`] records the conditions of a run, which a reader needs in order to trust or reproduce the results.
//! [`BrokerProcess`] is the broker's process, if it runs on the same machine. Results include its resource usage as well as the clients'.

mod broker_process;
mod environment;
mod files;
mod usage;

pub use broker_process::BrokerProcess;
pub use environment::Environment;
pub use usage::Usage;
