//! TLS: certificates, trust stores, and encrypted streams.
//!
//! Brokers also use this module to read their certificates, and connect to each other like any
//! client.

mod connector;
mod der;
mod expiry;
mod extension;
mod jks;
mod normalized;
mod original;
mod pem;
mod read_ahead;
mod records;
mod store;
mod trust;

pub use connector::{Tls, TlsOptions, check_host, explain_error};
pub use expiry::earliest_expiry;
pub(crate) use pem::{certificates_text, private_key_text};
pub use read_ahead::ReadAhead;
pub use records::poll_read_record;
pub use store::{BadStore, Identity, Passwords, Store, Unreadable};
pub use trust::Trust;
