//! An in-memory network for tests, with a client and scripted brokers on one thread and tokio's
//! clock paused.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::io::DuplexStream;
use tokio::sync::mpsc;

use super::{Connector, Platform, Stream};
use crate::address::Address;
use crate::cluster::ClusterOptions;

/// The number of unread bytes that a pipe can hold.
const PIPE_BYTES: usize = 1 << 20;

/// The listeners by address. Clones share the network.
#[derive(Clone, Debug, Default)]
pub(crate) struct Network(Arc<Mutex<BTreeMap<Address, mpsc::UnboundedSender<DuplexStream>>>>);

impl Network {
    /// Listens at an address until the receiver is dropped. The receiver gets the broker's end of
    /// each connection.
    pub(crate) fn listen(&self, address: &Address) -> mpsc::UnboundedReceiver<DuplexStream> {
        let (sender, receiver) = mpsc::unbounded_channel();
        self.0.lock().insert(address.clone(), sender);
        receiver
    }

    /// Returns options for a cluster on this network, with seeded randomness.
    pub(crate) fn options(&self, bootstrap: Vec<Address>) -> ClusterOptions {
        let mut options = ClusterOptions::new(bootstrap);
        let connector = Arc::new(self.clone());
        options.platform =
            Platform { connector, random: super::Random::seeded(1), ..Platform::system() };
        options
    }
}

impl Connector for Network {
    fn connect(&self, address: &Address) -> BoxFuture<'static, io::Result<Stream>> {
        let (ours, theirs) = tokio::io::duplex(PIPE_BYTES);
        let listener = self.0.lock().get(address).cloned();
        let accepted = listener.is_some_and(|listener| listener.send(theirs).is_ok());
        let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
        std::future::ready(accepted.then(|| Stream::new(ours)).ok_or_else(refused)).boxed()
    }
}
