//! Transactions in clusters that lose brokers.

mod bank;
mod lost_broker;
