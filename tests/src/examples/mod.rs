//! The examples of the documentation (its fenced code blocks), and the code that runs them.
//!
//! An HTML comment before a block, invisible on the rendered page, says how the block is tested:
//!
//! - `<!-- run: python confluent-kafka==2.17.0 -->` runs it; `<!-- run slow: … -->` runs it only
//!   with the soak tests;
//! - `<!-- step: restore -->` names a block that the test of its page runs, with brokers of its
//!   own;
//! - `<!-- prints: hello -->` gives text that the output must contain;
//! - `<!-- not run: why -->` gives the reason why the block is not run.
//!
//! A shell block without such a comment is run by the shell. The blocks refer to the broker as a
//! reader would, as `localhost:9092` or `127.0.0.1:9092`, and the runner substitutes the address of
//! the broker under test.

mod page;
mod run;

pub use page::{Example, Handling, page, pages, step};
pub use run::Runner;
