//! Tests the state machines from outside: with generated inputs ([`properties`]), and with scripts.

mod properties;
#[expect(clippy::disallowed_methods, reason = "the scripts are files")]
mod script;
mod topics;
