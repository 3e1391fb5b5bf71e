//! Requests that read nodes and set watches.

use std::collections::BTreeSet;

use protocol::zookeeper::{Code, Event, EventKind, Stat};

use super::Handler;
use crate::zookeeper::offsets;
use crate::zookeeper::state::State;
use crate::zookeeper::tree::{Area, Failure, View, Watch, WatchKind, path};

/// The bytes that count towards a peer's rate limit for each child of a node that it reads, besides
/// the name.
const CHILD_BYTES: usize = 16;

impl Handler<'_> {
    /// Reads a node, and sets a watch on it. Only `exists` watches a node that is missing.
    pub(super) async fn read(
        &mut self,
        client_path: &str,
        watch: Option<WatchKind>,
        watches_missing: bool,
    ) -> Result<View, Failure> {
        let path = self.resolve(client_path, false)?;
        let names = path::names(path);
        let from_coordinator = Box::pin(offsets::view(self.peer, &names)).await?;

        let service = self.service;
        let mut view = {
            let mut state = service.state();
            self.collect_from(&mut state)?;
            let computed = from_coordinator.or_else(|| state.catalog().view(&names));
            let view = View::merge(state.store.view(path), computed);
            if let Some(kind) = watch.filter(|_| view.is_some() || watches_missing) {
                state.watches.add(
                    self.connection,
                    Watch { path: path.to_owned(), kind },
                    client_path,
                )?;
            }
            view.ok_or(Code::NoNode)?
        };
        let listed: usize = view.children.iter().map(|name| CHILD_BYTES + name.len()).sum();
        self.peer.add_bytes(view.stat().data_length + listed);
        self.hide_children(&names, &mut view);
        Ok(view)
    }

    /// Removes the groups and topics that the client may not describe from a list of children.
    fn hide_children(&self, parent: &[&str], view: &mut View) {
        let permissions = self.peer.permissions(&self.service.broker);
        if permissions.are_unchecked() || path::permission(parent, false).is_some() {
            return;
        }
        view.children.retain(|child| {
            let mut names = parent.to_vec();
            names.push(child.as_str());
            let needed = path::permission(&names, false);
            needed.is_none_or(|(operation, resource, name)| {
                permissions.may_see(operation, resource, &name)
            })
        });
    }

    /// Sets the watches that the client had on its last connection, or fires those whose nodes have
    /// changed after transaction `zxid`.
    pub(super) fn restore_watches(
        &mut self,
        zxid: i64,
        data: &[&str],
        exists: &[&str],
        children: &[&str],
    ) -> Result<(), Failure> {
        let lists = [
            (data, WatchKind::Data, Some(zxid)),
            (exists, WatchKind::Data, None),
            (children, WatchKind::Children, Some(zxid)),
        ];
        for (paths, kind, seen) in lists {
            for client_path in paths.iter().collect::<BTreeSet<_>>() {
                // A path that is not allowed any more cannot be reported alone, so its watch is
                // dropped.
                let Ok(path) = self.resolve(client_path, false) else { continue };
                let watch = Watch { path: path.to_owned(), kind };
                let mut state = self.service.state();
                match missed(&state, &watch, seen) {
                    None => state.watches.add(self.connection, watch, client_path)?,
                    Some(kind) => {
                        self.output
                            .extend(Event { kind, path: (*client_path).to_owned() }.encode());
                    }
                }
            }
        }
        Ok(())
    }
}

/// Returns the event that a watch has missed. `seen` is the client's last transaction, or `None` if
/// it knows the node as missing.
fn missed(state: &State, watch: &Watch, seen: Option<i64>) -> Option<EventKind> {
    let names = path::names(&watch.path);
    let stat = match Area::of(&names) {
        Area::Stored => state.store.stat(&watch.path),
        // The metadata has no history, so a node counts as changed. The client merely reads it
        // again.
        Area::Metadata => {
            let changed = Stat { mzxid: i64::MAX, pzxid: i64::MAX, ..Stat::default() };
            state.catalog().contains(&names).then_some(changed)
        }
        Area::Offsets => return None,
    };
    match (seen, stat, watch.kind) {
        (None, stat, _) => stat.map(|_| EventKind::Created),
        (Some(_), None, _) => Some(EventKind::Deleted),
        (Some(seen), Some(stat), WatchKind::Data) => {
            (stat.mzxid > seen).then_some(EventKind::DataChanged)
        }
        (Some(seen), Some(stat), WatchKind::Children) => {
            (stat.pzxid > seen).then_some(EventKind::ChildrenChanged)
        }
    }
}
