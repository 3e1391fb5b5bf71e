//! The handler for the requests of a connection.

use std::time::Duration;

use bytes::Bytes;

use crate::api::{Answer, Dispatcher, Peer};

/// Handles the requests of one connection.
pub(crate) trait Requests {
    /// Runs the ordered part of one request.
    fn dispatch(&mut self, request: Bytes) -> Answer;

    /// Returns whether the client is authenticated, if it has to be. Until then, it has tight memory and time limits.
    fn knows_peer(&self) -> bool {
        true
    }

    /// Returns how long to pause reading because the client has exceeded a quota.
    fn take_pause(&mut self) -> Option<Duration> {
        None
    }
}

impl Requests for Box<dyn Requests + Send> {
    fn dispatch(&mut self, request: Bytes) -> Answer {
        (**self).dispatch(request)
    }

    fn knows_peer(&self) -> bool {
        (**self).knows_peer()
    }

    fn take_pause(&mut self) -> Option<Duration> {
        (**self).take_pause()
    }
}

impl Requests for (Dispatcher, Peer) {
    fn dispatch(&mut self, request: Bytes) -> Answer {
        let (dispatcher, peer) = self;
        dispatcher.dispatch(peer, request)
    }

    fn knows_peer(&self) -> bool {
        self.1.login.is_accepted()
    }

    fn take_pause(&mut self) -> Option<Duration> {
        self.1.pause.take()
    }
}
