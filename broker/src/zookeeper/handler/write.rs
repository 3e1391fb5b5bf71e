//! Requests that change nodes.

use protocol::zookeeper::{ANY_VERSION, Code, CreateMode, Stat};

use super::Handler;
use crate::zookeeper::tree::{Area, Change, Data, Failure, Outcome, path};
use crate::zookeeper::{admin, offsets};

/// The maximum size of the data of a stored node.
const DATA_BYTES_MAX: usize = 64 << 10;
/// The number of a sequential node that is not stored. Others have the same number of digits.
const FIRST_NUMBER: &str = "0000000000";

impl Handler<'_> {
    /// Creates a node. Returns its path as the client spells it.
    pub(super) async fn create(
        &mut self,
        client_path: &str,
        data: Option<&[u8]>,
        mode: CreateMode,
    ) -> Result<(String, Stat), Failure> {
        // The number is part of the name, so it must be there when the path is checked.
        let number = if mode.is_sequential { FIRST_NUMBER } else { "" };
        let whole = format!("{client_path}{number}");
        let path = self.resolve(&whole, true)?;
        if !mode.is_open {
            let reason = "ZooKeeper's ACLs are not supported. Use world:anyone, and Kafka's ACLs";
            return Err(Failure::Refused(Code::InvalidAcl, reason.to_owned()));
        }
        let names = path::names(path);
        let bytes = data.unwrap_or_default();
        match Area::of(&names) {
            Area::Stored => {
                let ephemeral = mode.is_ephemeral;
                let sequential = mode.is_sequential;
                let stem = path.strip_suffix(number).unwrap_or(path);
                let path = stem.to_owned();
                let data = stored(data)?;
                let create = Change::Create { path, data, ephemeral, sequential };
                let (created, stat) = self.change_node(create).await?;
                let number = created.strip_prefix(stem).unwrap_or_default();
                return Ok((format!("{client_path}{number}"), stat));
            }
            _ if mode.is_ephemeral => return Err(admin::read_only(&names)),
            Area::Offsets => {
                Box::pin(offsets::create(self.service, self.peer, &names, bytes)).await?
            }
            Area::Metadata => {
                if self.service.state().catalog().contains(&names) {
                    return Err(Code::NodeExists.into());
                }
                Box::pin(admin::create(&self.peer.local_admin, &names, bytes, &mut self.new_topic))
                    .await?;
            }
        }
        Ok((whole, Stat::default()))
    }

    pub(super) async fn set_data(
        &mut self,
        client_path: &str,
        data: Option<&[u8]>,
        version: i32,
    ) -> Result<Stat, Failure> {
        let path = self.resolve(client_path, true)?;
        let names = path::names(path);
        let bytes = data.unwrap_or_default();
        match Area::of(&names) {
            Area::Stored => {
                let set = Change::SetData { path: path.to_owned(), data: stored(data)?, version };
                return Ok(self.change_node(set).await?.1);
            }
            _ if !is_computed_version(version) => return Err(Code::BadVersion.into()),
            Area::Offsets => {
                Box::pin(offsets::commit(self.service, self.peer, &names, bytes)).await?
            }
            Area::Metadata => {
                let current = self.service.state().catalog().view(&names).ok_or(Code::NoNode)?;
                let current = current.data.unwrap_or_default();
                self.peer.add_bytes(current.len());
                Box::pin(admin::update(&self.peer.local_admin, &names, &current, bytes)).await?;
            }
        }
        Ok(Stat::default())
    }

    pub(super) async fn delete(&mut self, client_path: &str, version: i32) -> Result<(), Failure> {
        let path = self.resolve(client_path, true)?;
        let names = path::names(path);
        match Area::of(&names) {
            Area::Stored => {
                if matches!(*names, ["consumers", _])
                    && Box::pin(offsets::view(self.peer, &names)).await?.is_some()
                {
                    return Err(Code::NotEmpty.into());
                }
                let delete = Change::Delete { path: path.to_owned(), version };
                self.change_node(delete).await.map(drop)
            }
            _ if !is_computed_version(version) => Err(Code::BadVersion.into()),
            Area::Offsets => Box::pin(offsets::delete(self.peer, &names)).await,
            Area::Metadata => Err(admin::read_only(&names)),
        }
    }

    /// Changes a stored node. Returns its path and its statistics, which are empty for a deleted
    /// node.
    async fn change_node(&mut self, change: Change) -> Result<(String, Stat), Failure> {
        let outcome = self.change(change).await;
        self.collect_events()?;
        match outcome? {
            Outcome::Node { path, stat } => Ok((path, stat)),
            Outcome::Done | Outcome::Session { .. } => Ok((String::new(), Stat::default())),
        }
    }
}

/// Returns whether a version matches a node that is not stored. Such a node always has version 0.
fn is_computed_version(version: i32) -> bool {
    version == ANY_VERSION || version == 0
}

fn stored(data: Option<&[u8]>) -> Result<Option<Data>, Failure> {
    match data.map_or(0, <[u8]>::len) {
        ..=DATA_BYTES_MAX => Ok(data.map(|bytes| Data(bytes.to_vec()))),
        bytes => Err(Failure::invalid(format!(
            "the data has {bytes} bytes, but at most {DATA_BYTES_MAX} are allowed"
        ))),
    }
}
