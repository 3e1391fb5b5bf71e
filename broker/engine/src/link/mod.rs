//! The rules of a link: its [states](Transition), and the [preconditions](Check) of the commands that change them.
//!
//! A link moves as a whole. All of its topics, groups and transactional ids belong to one cluster at a time, and only one link of a
//! cluster may be beyond the state `copying`. The module is pure: brokers compare the clusters, and report [`Obstacle`]s.

mod batches;
mod life;
mod preconditions;

pub use batches::have_diverged;
pub use life::{Transition, may_become};
pub use preconditions::{Check, Command, Obstacle, list};
