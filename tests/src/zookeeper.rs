//! A blocking ZooKeeper client, for tests of the broker's ZooKeeper service. It panics if its
//! connection fails.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use protocol::zookeeper::{Reader, Writer};

use crate::process::{Properties, Sapwood, free_port, wait};

/// The time limit for anything that a test waits for.
pub const LIMIT: Duration = Duration::from_secs(60);

/// The flag of an ephemeral node.
pub const EPHEMERAL: i32 = 1;
/// The flag of a sequential node.
pub const SEQUENTIAL: i32 = 2;

/// A result, or ZooKeeper's error code.
pub type Response<T> = Result<T, i32>;

/// Enables the service on a free port.
pub fn enable(properties: &mut Properties) {
    properties.set("zookeeper.listener", &format!("127.0.0.1:{}", free_port()));
}

/// Returns the address of a broker's service.
pub fn address(broker: &Sapwood) -> SocketAddr {
    broker.properties().get("zookeeper.listener").parse().expect("the service is enabled")
}

/// The state with which a client resumes its session.
#[derive(Clone, Debug, Default)]
pub struct Session {
    /// The id; 0 for a new session.
    pub id: i64,
    /// The password.
    pub password: Vec<u8>,
    /// The last transaction that the client has seen.
    pub zxid: i64,
}

/// A connection with a session.
#[derive(Debug)]
pub struct ZkClient {
    /// The session.
    pub session: Session,
    /// The events that have arrived, each with its type and its path.
    pub events: VecDeque<(i32, String)>,
    stream: TcpStream,
}

impl ZkClient {
    /// Opens a session with the longest timeout.
    pub fn to(broker: &Sapwood) -> Self {
        Self::attach(broker, &Session::default(), 40_000).expect("a new session")
    }

    /// Opens or resumes a session; returns `None` if it has expired. Like real clients, it retries
    /// if the connection is closed.
    pub fn attach(broker: &Sapwood, session: &Session, timeout_ms: i32) -> Option<Self> {
        let request = Writer::default().int(0).long(session.zxid).int(timeout_ms).long(session.id);
        let request = request.buffer(Some(session.password.as_slice())).into_frame();
        let attached = wait::until("a handshake", LIMIT, || {
            let mut stream = TcpStream::connect(address(broker)).ok()?;
            stream.set_read_timeout(Some(LIMIT)).expect("a socket");
            stream.write_all(&request).ok()?;
            read_frame(&mut stream).ok().map(|response| (stream, response))
        });
        let (stream, response) = attached.expect("the service responds");
        let mut reader = Reader(&response);
        assert_eq!(reader.int(), Ok(0));
        let timeout_ms = reader.int().expect("a timeout");
        let id = reader.long().expect("an id");
        let password = reader.buffer().expect("a password").unwrap_or_default().to_vec();
        let session = Session { id, password, zxid: session.zxid };
        (timeout_ms > 0).then(|| Self { session, events: VecDeque::new(), stream })
    }

    /// Sends a request, and returns the body of its response.
    pub fn call(&mut self, op: i32, body: impl FnOnce(Writer) -> Writer) -> Response<Vec<u8>> {
        let request = body(Writer::default().int(1).int(op)).into_frame();
        self.exchange(&request).expect("a response")
    }

    /// Sends a frame, and returns the body of its response, or the error of the connection.
    pub fn exchange(&mut self, frame: &[u8]) -> io::Result<Response<Vec<u8>>> {
        self.stream.write_all(frame)?;
        loop {
            if let Some(response) = self.receive()? {
                return Ok(response);
            }
        }
    }

    /// Creates a node that everyone may access, and returns its path.
    pub fn create(&mut self, path: &str, data: &str, flags: i32) -> Response<String> {
        let body = self.call(1, |to| {
            to.string(path).string(data).int(1).int(31).string("world").string("anyone").int(flags)
        })?;
        Ok(Reader(&body).string().expect("a path").to_owned())
    }

    /// Deletes a node of any version.
    pub fn delete(&mut self, path: &str) -> Response<()> {
        self.call(2, |to| to.string(path).int(-1)).map(drop)
    }

    /// Checks that a node exists.
    pub fn exists(&mut self, path: &str, watch: bool) -> Response<()> {
        self.call(3, |to| to.string(path).flag(watch)).map(|stat| assert_eq!(stat.len(), 68))
    }

    /// Returns the data of a node.
    pub fn get(&mut self, path: &str, watch: bool) -> Response<String> {
        let body = self.call(4, |to| to.string(path).flag(watch))?;
        Ok(Reader(&body).string().expect("text").to_owned())
    }

    /// Replaces the data of a node that has this version, or any version for −1.
    pub fn set(&mut self, path: &str, data: &str, version: i32) -> Response<()> {
        self.call(5, |to| to.string(path).string(data).int(version)).map(drop)
    }

    /// Returns the children of a node, separated by spaces.
    pub fn children(&mut self, path: &str, watch: bool) -> Response<String> {
        let body = self.call(8, |to| to.string(path).flag(watch))?;
        Ok(Reader(&body).strings().expect("names").join(" "))
    }

    /// Waits until the broker has all changes that were made through other brokers.
    pub fn sync(&mut self) {
        self.call(9, |to| to.string("/")).expect("a sync");
    }

    /// Ends the session.
    pub fn close(mut self) {
        self.call(-11, |to| to).expect("the session ends");
    }

    /// Waits for the next event.
    pub fn event(&mut self) -> (i32, String) {
        while self.events.is_empty() {
            assert_eq!(self.receive().expect("a frame"), None, "no request is waiting");
        }
        self.events.pop_front().expect("an event")
    }

    /// Reads a frame. Returns `None` if it is an event.
    fn receive(&mut self) -> io::Result<Option<Response<Vec<u8>>>> {
        let frame = read_frame(&mut self.stream)?;
        let mut reader = Reader(&frame);
        let xid = reader.int().expect("an xid");
        let zxid = reader.long().expect("a zxid");
        let code = reader.int().expect("an error code");
        if xid == -1 {
            let kind = reader.int().expect("a type");
            let _state = reader.int().expect("a state");
            self.events.push_back((kind, reader.string().expect("a path").to_owned()));
            return Ok(None);
        }
        self.session.zxid = zxid;
        Ok(Some(if code == 0 { Ok(reader.0.to_vec()) } else { Err(code) }))
    }
}

fn read_frame(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame)?;
    Ok(frame)
}
