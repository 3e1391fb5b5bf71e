//! A node as a client sees it, wherever it is kept.

use protocol::zookeeper::Stat;

/// The data, the children and the versions of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct View {
    pub(crate) data: Option<Vec<u8>>,
    pub(crate) children: Vec<String>,
    /// The versions and times, which are zero for a computed node, except for the times of an
    /// offset. [`View::stat`] adds the sizes.
    pub(crate) base_stat: Stat,
}

impl View {
    /// Returns a computed node without children.
    pub(crate) fn leaf(data: &impl ToString) -> Self {
        Self { data: Some(data.to_string().into_bytes()), ..Self::default() }
    }

    /// Returns a computed node without data.
    pub(crate) fn parent(children: impl IntoIterator<Item = impl ToString>) -> Self {
        let children = children.into_iter().map(|name| name.to_string()).collect();
        Self { children, ..Self::default() }
    }

    /// Combines the stored part of a node with the children of its computed part.
    pub(crate) fn merge(stored: Option<Self>, computed: Option<Self>) -> Option<Self> {
        match (stored, computed) {
            (Some(mut stored), Some(computed)) => {
                stored.children.extend(computed.children);
                stored.children.sort_unstable();
                stored.children.dedup();
                Some(stored)
            }
            (stored, computed) => stored.or(computed),
        }
    }

    /// Returns the node's statistics.
    pub(crate) fn stat(&self) -> Stat {
        let data_length = self.data.as_ref().map_or(0, Vec::len);
        Stat { data_length, children: self.children.len(), ..self.base_stat }
    }
}
