//! Recovery after the failure of a disk or the power.

mod disk;
mod journal;
mod power;
