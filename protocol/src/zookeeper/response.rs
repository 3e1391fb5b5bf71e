//! The responses and notifications of a ZooKeeper server.

use super::OPEN_ACL;
use super::jute::Writer;

/// An error code. Only codes that ZooKeeper 3.3 knows are used, because its clients fail on others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Code {
    /// The operation is not supported.
    Unimplemented = -6,
    /// The path or the data is invalid, or exceeds a limit.
    BadArguments = -8,
    /// The node, or the parent of a new node, does not exist.
    NoNode = -101,
    /// The client lacks a permission.
    NoAuth = -102,
    /// The node has another version than the request expects.
    BadVersion = -103,
    /// The parent of a new node is ephemeral.
    NoChildrenForEphemerals = -108,
    /// The node exists already.
    NodeExists = -110,
    /// The node has children.
    NotEmpty = -111,
    /// The ACL is not supported.
    InvalidAcl = -114,
}

/// The statistics of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stat {
    /// The transaction that created the node.
    pub czxid: i64,
    /// The transaction that last changed its data.
    pub mzxid: i64,
    /// The transaction that last added or removed a child.
    pub pzxid: i64,
    /// The time of `czxid`, in milliseconds since 1970.
    pub ctime: i64,
    /// The time of `mzxid`, in milliseconds since 1970.
    pub mtime: i64,
    /// The number of changes to its data.
    pub version: i32,
    /// The number of changes to its list of children.
    pub cversion: i32,
    /// The session of an ephemeral node; otherwise 0.
    pub ephemeral_owner: i64,
    /// The size of its data.
    pub data_length: usize,
    /// The number of its children.
    pub children: usize,
}

impl Stat {
    fn write(self, to: Writer) -> Writer {
        let to = to.long(self.czxid).long(self.mzxid).long(self.ctime).long(self.mtime);
        let to = to.int(self.version).int(self.cversion).int(0).long(self.ephemeral_owner);
        to.length(self.data_length).length(self.children).long(self.pzxid)
    }
}

/// The body of a response. Most operations append a [`Stat`] to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// No body.
    Empty,
    /// An error, which has no body.
    Error(Code),
    /// The path of a node.
    Path(String),
    /// The data of a node.
    Data(Option<Vec<u8>>),
    /// The names of a node's children.
    Children(Vec<String>),
    /// The ACL that allows everything to everyone.
    OpenAcl,
}

impl Response {
    /// Encodes the response to request `xid` as a frame. `zxid` is the last transaction that the
    /// server has applied.
    pub fn encode(&self, xid: i32, zxid: i64, stat: Option<Stat>) -> Vec<u8> {
        let head = Writer::default().int(xid).long(zxid);
        let body = match self {
            Self::Empty => head.int(0),
            Self::Error(code) => head.int(*code as i32),
            Self::Path(path) => head.int(0).string(path),
            Self::Data(data) => head.int(0).buffer(data.as_deref()),
            Self::Children(names) => head.int(0).strings(names),
            Self::OpenAcl => {
                head.int(0).int(1).int(OPEN_ACL.0).string(OPEN_ACL.1).string(OPEN_ACL.2)
            }
        };
        stat.iter().fold(body, |body, stat| stat.write(body)).into_frame()
    }
}

/// A change of a node, which triggers watches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The kind of change.
    pub kind: EventKind,
    /// The path of the node.
    pub path: String,
}

/// A kind of change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// The node was created.
    Created = 1,
    /// The node was deleted.
    Deleted = 2,
    /// Its data was replaced.
    DataChanged = 3,
    /// A child was created or deleted.
    ChildrenChanged = 4,
}

impl Event {
    /// Encodes the notification as a frame.
    pub fn encode(&self) -> Vec<u8> {
        const NOTIFICATION_XID: i32 = -1;
        const CONNECTED: i32 = 3;
        let head = Writer::default().int(NOTIFICATION_XID).long(-1).int(0);
        head.int(self.kind as i32).int(CONNECTED).string(&self.path).into_frame()
    }
}
