//! Recovery after the failure of a broker, with librdkafka.

mod kill;
mod moves;
mod restart;
