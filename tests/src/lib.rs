//! Code shared by the tests of the whole product. The tests themselves are in `tests/`.

pub mod admission;
pub mod authority;
pub mod bulk_sink;
pub mod chaos_test;
pub mod examples;
pub mod fixtures;
pub mod hostile;
pub mod member;
pub mod metrics;
pub mod packages;
pub mod peers;
pub mod process;
pub mod provider;
pub mod raw_client;
pub mod raw_producer;
pub mod sim;
pub mod test_client;
pub mod tidy;
pub mod transcript;
pub mod zookeeper;
