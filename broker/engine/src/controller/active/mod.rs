//! The active controller: batches requests into proposals for the metadata log, and releases the
//! replies.
//!
//! This state machine only reacts to events and returns what to do next. Its host (the code that
//! drives it) handles all I/O and timers.
//!
//! ```text
//! submit ─► waiting ─► propose: Controller::handle, one after the other ─► Proposal ─► (the host commits it)
//!                                                   committed ─► answers    refused ─► restart from the committed image
//! ```
//!
//! # Rules
//!
//! - **One proposal at a time**, for all waiting requests. More requests queue up while it is being
//!   committed.
//! - **Replies depend on the log.** They are released when the proposal is committed. So are
//!   errors, since "already exists" may refer to a creation in the same proposal. If there is
//!   nothing to write, the host confirms that this node still leads.
//! - **Heartbeats do not wait for the log.** They extend a session at once, even during a commit: a
//!   slow disk must not make all brokers look dead. A heartbeat that changes nothing is answered at
//!   once too.
//! - **A proposal has limited work.** The host handles heartbeats between proposals, so it never
//!   decides many large requests in a row.
//! - **No request waits forever.** Each has a deadline.

mod entries;
mod items;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use protocol::ids::NodeId;

use super::{Controller, Input, Reply, Request, Response, SubmitError};
use crate::machine::{Effects, Instant, Machine, Now, Ticket};
use crate::metadata::Image;
use entries::Entries;

/// The maximum number of requests in a proposal.
const REQUESTS_MAX: usize = 256;

/// The overhead of a log entry, in addition to its records.
const FRAMING_BYTES: u64 = 256;

/// A request with its deadline and where to send the reply.
#[derive(Debug)]
pub struct Submission<T> {
    /// The request.
    pub request: Request,
    /// The time at which the client gives up.
    pub deadline: Instant,
    /// Identifies the client.
    pub reply_to: T,
}

/// A reply and its recipient.
pub type Answered<T> = (T, Result<Reply, SubmitError>);

/// The active controller.
#[derive(Debug)]
pub struct ActiveController<T> {
    /// The controller. Its image already includes the current proposal, which is not committed yet.
    controller: Controller,
    /// True once the controller has received its first tick.
    has_begun: bool,
    /// The committed image.
    committed: Image,
    /// The undecided requests, in the order of their submission.
    waiting: BTreeMap<Ticket, Submission<T>>,
    /// The ticket (sequence number) of the next request.
    next: Ticket,
    proposed: Option<DecidedBatch<T>>,
    answers: Vec<Answered<T>>,
}

/// The remaining space of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogSpace {
    /// The bytes preallocated after the end of the log.
    pub free_bytes: u64,
    /// The number of those bytes that are reserved for requests that must succeed on a full disk.
    pub headroom: u64,
}

/// A proposal for the host to commit.
#[derive(Debug)]
pub struct Proposal {
    /// The entries, in order. The proposal is committed once its last entry is. If there are no
    /// entries, the host only confirms that this node still leads.
    pub entries: Vec<Vec<u8>>,
    /// True if all requests in it may use the reserved space.
    may_use_headroom: bool,
}

/// The requests of a proposal.
#[derive(Debug)]
struct DecidedBatch<T> {
    entries: Entries,
    /// The clients that are still waiting, with their deadlines.
    pending: BTreeMap<Ticket, (Instant, T)>,
    answers: Vec<Response>,
    /// The [items](items::count) of the requests.
    items: usize,
    may_use_headroom: bool,
}

impl<T> ActiveController<T> {
    /// Starts with a controller whose image is committed.
    pub fn new(controller: Controller) -> Self {
        Self {
            committed: controller.image().clone(),
            controller,
            has_begun: false,
            waiting: BTreeMap::new(),
            next: Ticket(0),
            proposed: None,
            answers: Vec::new(),
        }
    }

    /// Accepts a request.
    pub fn submit(&mut self, now: Now, submission: Submission<T>) {
        let immediate_reply = match &submission.request {
            Request::Heartbeat(heartbeat) => {
                self.controller.try_answer_heartbeat(now, heartbeat, &self.committed)
            }
            _ => None,
        };
        match immediate_reply {
            Some(reply) => {
                self.answers.push((submission.reply_to, Ok(Reply::Heartbeat(Ok(reply)))));
            }
            None => {
                self.waiting.insert(self.next, submission);
                self.next = Ticket(self.next.0 + 1);
            }
        }
    }

    /// See [`Controller::set_voters`].
    pub fn set_voters(&mut self, voters: impl IntoIterator<Item = NodeId>) {
        self.controller.set_voters(voters);
    }

    /// Returns the number of undecided requests.
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// Decides the waiting requests. Returns `None` if there are none, or if a proposal is being
    /// committed.
    ///
    /// While log space is low, each request gets its own proposal, so that a deletion is not
    /// rejected along with a creation.
    pub fn propose(&mut self, now: Now, space: LogSpace) -> Option<Proposal> {
        self.expire(now.instant);
        if self.proposed.is_some() {
            return None;
        }
        let mut decided = DecidedBatch::new();
        if !self.has_begun || self.controller.wake_at().is_some_and(|at| at <= now.instant) {
            self.has_begun = true;
            decided.decide(&mut self.controller, now, Input::Tick);
        }
        let is_space_low = space.free_bytes < space.headroom;
        while !decided.is_full(is_space_low)
            && let Some((ticket, submission)) = self.waiting.pop_first()
        {
            decided.add(&mut self.controller, now, ticket, submission);
        }
        if decided.is_empty() {
            return None;
        }
        let entries = decided.entries.take();
        let may_use_headroom = decided.may_use_headroom;
        self.proposed = Some(decided);
        Some(Proposal { entries, may_use_headroom })
    }

    /// Records that [`Self::propose`] has run from `since` until `now`. Clients choose that work,
    /// so it must not make a broker look dead.
    pub fn was_busy(&mut self, since: Instant, now: Instant) {
        self.controller.sessions.extend_after_pause(since, now);
    }

    /// Releases the replies, now that the proposal is committed or this node is confirmed as the
    /// leader.
    ///
    /// # Panics
    ///
    /// If nothing was proposed.
    pub fn committed(&mut self) {
        let mut decided = self.proposed.take().expect("a proposal is in flight");
        self.committed = self.controller.image().clone();
        for Response { ticket, reply } in decided.answers {
            // Clients that have timed out already have a reply.
            if let Some((_, reply_to)) = decided.pending.remove(&ticket) {
                self.answers.push((reply_to, Ok(reply)));
            }
        }
        assert!(decided.pending.is_empty(), "the controller replies to every request immediately");
    }

    /// Rolls back the decisions of a proposal that has failed permanently.
    ///
    /// # Panics
    ///
    /// If nothing was proposed.
    pub fn refused(&mut self, error: &SubmitError) {
        let decided = self.proposed.take().expect("a proposal is in flight");
        self.controller = self.controller.restart_from(self.committed.clone());
        self.has_begun = false;
        let pending = decided.pending.into_values();
        self.answers.extend(pending.map(|(_, reply_to)| (reply_to, Err(error.clone()))));
    }

    /// Fails the requests whose deadline has passed. Those in the current proposal may still take
    /// effect.
    pub fn expire(&mut self, now: Instant) {
        let expired = self.waiting.extract_if(.., |_, submission| submission.deadline <= now);
        let expired = expired.map(|(_, submission)| submission.reply_to);
        self.answers.extend(expired.map(|reply_to| (reply_to, Err(SubmitError::TimedOut))));
        if let Some(decided) = &mut self.proposed {
            let expired = decided.pending.extract_if(.., |_, (deadline, _)| *deadline <= now);
            let expired = expired.map(|(_, (_, reply_to))| reply_to);
            self.answers.extend(expired.map(|reply_to| (reply_to, Err(SubmitError::TimedOut))));
        }
    }

    /// Returns the replies that can be sent now.
    pub fn take_answers(&mut self) -> Vec<Answered<T>> {
        std::mem::take(&mut self.answers)
    }

    /// Returns the time of the next deadline or timer.
    pub fn wake_at(&self) -> Option<Instant> {
        let pending = self.proposed.iter().flat_map(|decided| decided.pending.values());
        let deadlines = pending.map(|(deadline, _)| *deadline);
        let deadlines =
            deadlines.chain(self.waiting.values().map(|submission| submission.deadline));
        // The controller's own timer has to wait until no proposal is in flight.
        let own = self.controller.wake_at().filter(|_| self.proposed.is_none());
        deadlines.chain(own).min()
    }

    /// Fails all open requests, because this node has lost leadership or is stopping. Requests in
    /// the current proposal may still take effect.
    pub fn resign(self, error: &SubmitError) -> Vec<Answered<T>> {
        let pending = self.proposed.into_iter().flat_map(|decided| decided.pending.into_values());
        let in_flight_error = match error {
            SubmitError::NotController(_) => &SubmitError::Interrupted,
            error => error,
        };
        let pending = pending.map(|(_, reply_to)| (reply_to, Err(in_flight_error.clone())));
        let waiting = self.waiting.into_values().map(|submission| submission.reply_to);
        let waiting = waiting.map(|reply_to| (reply_to, Err(error.clone())));
        self.answers.into_iter().chain(pending).chain(waiting).collect()
    }
}

impl Proposal {
    /// Returns the size of the proposal in the log.
    pub fn bytes(&self) -> u64 {
        self.entries.iter().map(|entry| entry.len() as u64 + FRAMING_BYTES).sum()
    }

    /// Returns whether the log has space for the proposal. On a full disk, requests that add
    /// metadata are rejected before any part of them is written.
    pub fn fits(&self, space: LogSpace) -> bool {
        let reserved_bytes = if self.may_use_headroom { FRAMING_BYTES } else { space.headroom / 2 };
        space.free_bytes >= self.bytes() + reserved_bytes
    }
}

impl<T> DecidedBatch<T> {
    fn new() -> Self {
        Self {
            entries: Entries::default(),
            pending: BTreeMap::new(),
            answers: Vec::new(),
            items: 0,
            may_use_headroom: true,
        }
    }

    fn is_empty(&self) -> bool {
        self.pending.is_empty() && self.entries.is_empty()
    }

    /// Returns whether further requests have to wait for the next proposal.
    fn is_full(&self, is_space_low: bool) -> bool {
        if is_space_low {
            !self.is_empty()
        } else {
            self.pending.len() >= REQUESTS_MAX
                || self.items >= items::ITEMS_MAX
                || self.entries.is_full()
        }
    }

    fn add(
        &mut self,
        controller: &mut Controller,
        now: Now,
        ticket: Ticket,
        submission: Submission<T>,
    ) {
        let Submission { request, deadline, reply_to } = submission;
        self.may_use_headroom &= request.may_use_headroom();
        self.items = self.items.saturating_add(items::count(&request, controller));
        self.pending.insert(ticket, (deadline, reply_to));
        self.decide(controller, now, Input::Request(ticket, request));
    }

    fn decide(&mut self, controller: &mut Controller, now: Now, input: Input) {
        let mut out = Effects::new();
        controller.handle(now, input, &mut out);
        let (records, outputs) = out.into_parts();
        for record in records.iter() {
            controller.apply(record);
        }
        self.entries.add(&records, controller.image().features().metadata_version());
        // There is only one proposal at a time, so immediate and deferred outputs are released
        // together.
        self.answers.extend(outputs.into_iter().map(|(_, answer)| answer));
    }
}
