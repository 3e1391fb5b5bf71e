//! The parts that the HTTP ports of the console and of the schema registry share: the accept loop,
//! logins, memory accounting, and the protection against the pages of other sites.

mod allowance;
mod connection;
mod exposure;
mod login;
mod site;

pub use allowance::Allowance;
pub use connection::HttpConnection;
pub use exposure::{configured_names, has_open_listener, is_among, is_cross_site};
pub use login::{Login, Rejection};
pub use site::{Limits, Site, spawn_until_stopped};
