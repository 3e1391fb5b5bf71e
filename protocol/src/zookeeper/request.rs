//! The requests of a ZooKeeper client.

use super::OPEN_ACL;
use super::jute::{Malformed, Reader, Writer};

/// The operation codes.
pub mod op {
    /// Creates a node, and returns its path.
    pub const CREATE: i32 = 1;
    /// Deletes a node.
    pub const DELETE: i32 = 2;
    /// Returns the statistics of a node.
    pub const EXISTS: i32 = 3;
    /// Returns the data of a node.
    pub const GET_DATA: i32 = 4;
    /// Replaces the data of a node.
    pub const SET_DATA: i32 = 5;
    /// Returns the ACL of a node.
    pub const GET_ACL: i32 = 6;
    /// Returns the children of a node.
    pub const GET_CHILDREN: i32 = 8;
    /// Waits until the server has applied all earlier changes.
    pub const SYNC: i32 = 9;
    /// Keeps the session alive.
    pub const PING: i32 = 11;
    /// Returns the children and the statistics of a node.
    pub const GET_CHILDREN_2: i32 = 12;
    /// Creates a node, and returns its path and its statistics.
    pub const CREATE_2: i32 = 15;
    /// Creates a node that the server may delete once it has no children.
    pub const CREATE_CONTAINER: i32 = 19;
    /// Restores the watches of a session on a new connection.
    pub const SET_WATCHES: i32 = 101;
    /// Ends the session.
    pub const CLOSE: i32 = -11;
}

/// The first message in each direction: the session that the client asks for, or the session that
/// it gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Handshake<'a> {
    /// The session timeout. In a response, 0 means that the session has expired.
    pub timeout_ms: i32,
    /// The session's id. In a request, 0 asks for a new session.
    pub session: i64,
    /// The secret with which a client resumes its session.
    pub password: &'a [u8],
    /// True if the message ends with the read-only flag that ZooKeeper 3.4 added.
    pub has_read_only: bool,
}

impl<'a> Handshake<'a> {
    /// Decodes a client's handshake. The last transaction that the client has seen is skipped.
    pub fn decode_request(frame: &'a [u8]) -> Result<Self, Malformed> {
        let mut reader = Reader(frame);
        let (0, _last_zxid) = (reader.int()?, reader.long()?) else { return Err(Malformed) };
        let timeout_ms = reader.int()?;
        let session = reader.long()?;
        let password = reader.buffer()?.unwrap_or_default();
        Ok(Self { timeout_ms, session, password, has_read_only: !reader.0.is_empty() })
    }

    /// Encodes the handshake as a client's.
    pub fn to_request(self) -> Vec<u8> {
        self.finish(Writer::default().int(0).long(0))
    }

    /// Encodes the handshake as a server's.
    pub fn to_response(self) -> Vec<u8> {
        self.finish(Writer::default().int(0))
    }

    fn finish(self, writer: Writer) -> Vec<u8> {
        let writer = writer.int(self.timeout_ms).long(self.session).buffer(Some(self.password));
        let writer = if self.has_read_only { writer.flag(false) } else { writer };
        writer.into_frame()
    }
}

/// The options of a new node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CreateMode {
    /// True if the node ends with its session.
    pub is_ephemeral: bool,
    /// True if the server appends a sequence number to the name.
    pub is_sequential: bool,
    /// True if the node's ACL allows everything to everyone.
    pub is_open: bool,
}

/// A request. [`op`] describes the operations.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants and fields have ZooKeeper's names")]
pub enum Request<'a> {
    Create { path: &'a str, data: Option<&'a [u8]>, mode: CreateMode, with_stat: bool },
    Delete { path: &'a str, version: i32 },
    SetData { path: &'a str, data: Option<&'a [u8]>, version: i32 },
    Exists { path: &'a str, watch: bool },
    GetData { path: &'a str, watch: bool },
    GetChildren { path: &'a str, watch: bool, with_stat: bool },
    GetAcl { path: &'a str },
    SetWatches { zxid: i64, data: Vec<&'a str>, exists: Vec<&'a str>, children: Vec<&'a str> },
    Sync { path: &'a str },
    Ping,
    Close,
    Unsupported { op: i32 },
}

impl<'a> Request<'a> {
    /// Decodes a frame without its length. Returns the request's id too.
    pub fn decode(frame: &'a [u8]) -> Result<(i32, Self), Malformed> {
        let mut from = Reader(frame);
        let xid = from.int()?;
        let code = from.int()?;
        let request = match code {
            op::CREATE | op::CREATE_2 | op::CREATE_CONTAINER => Self::create(code, &mut from)?,
            op::DELETE => Self::Delete { path: from.string()?, version: from.int()? },
            op::SET_DATA => {
                Self::SetData { path: from.string()?, data: from.buffer()?, version: from.int()? }
            }
            op::EXISTS => Self::Exists { path: from.string()?, watch: from.flag()? },
            op::GET_DATA => Self::GetData { path: from.string()?, watch: from.flag()? },
            op::GET_CHILDREN | op::GET_CHILDREN_2 => Self::GetChildren {
                path: from.string()?,
                watch: from.flag()?,
                with_stat: code == op::GET_CHILDREN_2,
            },
            op::GET_ACL => Self::GetAcl { path: from.string()? },
            op::SET_WATCHES => Self::SetWatches {
                zxid: from.long()?,
                data: from.strings()?,
                exists: from.strings()?,
                children: from.strings()?,
            },
            op::SYNC => Self::Sync { path: from.string()? },
            op::PING => Self::Ping,
            op::CLOSE => Self::Close,
            _ => Self::Unsupported { op: code },
        };
        Ok((xid, request))
    }

    fn create(code: i32, from: &mut Reader<'a>) -> Result<Self, Malformed> {
        let path = from.string()?;
        let data = from.buffer()?;
        let mut is_open = false;
        for _ in 0..from.int()? {
            is_open |= (from.int()?, from.string()?, from.string()?) == OPEN_ACL;
        }
        // 4 is a container, which behaves like a persistent node. Higher values have a time to
        // live.
        let flags @ 0..=4 = from.int()? else { return Ok(Self::Unsupported { op: code }) };
        let mode =
            CreateMode { is_ephemeral: flags & 1 != 0, is_sequential: flags & 2 != 0, is_open };
        Ok(Self::Create { path, data, mode, with_stat: code != op::CREATE })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_that_ends_early_is_malformed() {
        let create = Writer::default().int(7).int(op::CREATE).string("/a").buffer(None);
        let frame = create.int(1).int(31).string("world").string("anyone").int(3).into_frame();
        let (_, body) = frame.split_at(4);
        let mode = CreateMode { is_ephemeral: true, is_sequential: true, is_open: true };
        let request = Request::Create { path: "/a", data: None, mode, with_stat: false };
        assert_eq!(Request::decode(body), Ok((7, request)));
        for length in 0..body.len() {
            assert_eq!(Request::decode(body.split_at(length).0), Err(Malformed));
        }
    }
}
