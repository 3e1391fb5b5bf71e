//! The machine on which a run takes place.
//!
//! [`Environment`] records the conditions of a run, which a reader needs in order to trust or
//! reproduce the results. [`LocalBrokers`] are the brokers that run on the same machine. Results
//! include their resource usage as well as the clients'. [`Load`] says how busy the machine was.

mod broker_process;
mod environment;
mod files;
mod load;
mod local_brokers;
mod usage;

pub use broker_process::BrokerProcess;
pub use environment::Environment;
pub use load::{Counters, Load};
pub use local_brokers::LocalBrokers;
pub use usage::Usage;
