//! The failures that a broker has with other nodes.

use super::messages;

messages! {
    /// Asks a broker which other nodes it cannot work with.
    #[derive(Debug, Default)]
    ListPeerFailures {}

    /// A connection from a broker to another node that has not worked for some seconds.
    #[derive(Debug, Default)]
    PeerFailure {
        /// The id of the other broker. `None` if no controller answers the heartbeats.
        broker: Option<i32>,
        /// True if that broker refuses the login of this one.
        is_login_refused: bool,
        /// True if the connections of the other node fail, and those of this broker work.
        is_inbound: bool,
        /// The symptom, such as `its fetches get no response`.
        reason: String,
    }
}
