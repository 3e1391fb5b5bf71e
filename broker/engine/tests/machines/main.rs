//! Tests the state machines from outside: with generated inputs ([`laws`]), and with scripts.

mod laws;
#[expect(clippy::disallowed_methods, reason = "the scripts are files")]
mod script;
mod topics;
