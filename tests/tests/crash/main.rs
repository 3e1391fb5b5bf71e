//! Recovery after the failure of a broker, its disk or the power.

mod adoption;
mod apache_kafka;
mod disk;
mod kill;
mod moves;
mod power;
mod restart;
