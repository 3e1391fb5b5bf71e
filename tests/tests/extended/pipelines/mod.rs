//! The longer tasks of a log pipeline's operator.

mod dismissal;
mod erasure;
mod indexer;
mod limits;
mod top;
mod undelete;

use sapwood_tests::fixtures::pipeline::{LIMIT, Pipeline, assert_has, name};
