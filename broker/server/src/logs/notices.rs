//! Notices: losses of records that the metadata does not show. The console lists them among its
//! events.

use std::collections::VecDeque;

use parking_lot::Mutex;
use protocol::ids::TimestampMs;
use serde::{Deserialize, Serialize};

/// The maximum number of notices. The oldest ones are dropped.
const NOTICES_MAX: usize = 200;

/// The recent notices of this broker, oldest first.
#[derive(Debug, Default)]
pub struct Notices(Mutex<VecDeque<Notice>>);

/// Something that has happened to the records of a topic.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Notice {
    /// The time, in milliseconds since 1970.
    pub at: i64,
    /// The topic. A reader must be allowed to describe it.
    pub topic: String,
    /// The group that the text names, if any. The same applies.
    pub group: Option<String>,
    /// A sentence.
    pub text: String,
}

impl Notices {
    /// Adds a notice about a topic, and perhaps a group.
    pub fn add(&self, at: TimestampMs, (topic, group): (&str, Option<&str>), text: String) {
        let mut notices = self.0.lock();
        if notices.len() == NOTICES_MAX {
            notices.pop_front();
        }
        notices.push_back(Notice {
            at: at.get(),
            topic: topic.to_owned(),
            group: group.map(str::to_owned),
            text,
        });
    }

    /// Returns all notices.
    pub fn all(&self) -> Vec<Notice> {
        self.0.lock().iter().cloned().collect()
    }
}
