//! Recovery after the failure of a broker, and the adoption of Kafka's directories.

mod adoption;
mod apache_kafka;
mod journal;
mod moves;
mod restart;
