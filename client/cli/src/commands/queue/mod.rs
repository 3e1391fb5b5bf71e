//! `sapwood queue …`

mod create;
mod replay;
mod settings;
mod topics;

use std::io::Write;

use clap::Subcommand;

use crate::failure::Failure;

pub(super) use create::DEAD_LETTER_PREFIX;

/// Create queues, and replay their dead letters.
#[derive(Debug, Subcommand)]
pub enum Queue {
    /// Create a queue with safe defaults: a topic, a share group and a dead letter topic
    ///
    /// The group starts at the first record, reads only committed transactions, waits ever longer
    /// between the deliveries of a job, and copies the jobs that it gives up to the dead letter
    /// topic.
    ///
    /// The command can be repeated. It uses the topics that exist, never moves the group, and never
    /// replaces a setting.
    Create(create::Create),
    /// Write the dead letters of a share group back to their topics
    ///
    /// Each job keeps its key, its value and its headers, and gets a new timestamp. Every other
    /// group that reads its topic sees it again too. The replay ends at the dead letters that exist
    /// when it starts. It skips those of other groups.
    ///
    /// The position is stored in the consumer groups GROUP.replay and GROUP.replay.kept, so the
    /// command can be repeated, even after a crash. The replay stops before a dead letter that it
    /// cannot replay, and the exit code is 1.
    ///
    /// It needs Describe and DescribeConfigs on GROUP, Read on the two consumer groups and on the
    /// dead letter topic, Write on the transactional id GROUP.replay and on the topics of the jobs,
    /// and Read on those topics for dead letters without content.
    Replay(replay::Replay),
}

impl Queue {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        match self {
            Self::Create(create) => create.run(out).await,
            Self::Replay(replay) => replay.run(out).await,
        }
    }
}
