//! The kinds of lists, with their columns. A narrow window loses the last columns, so the most
//! important ones come first.

use crate::commands::top::poll::Source;

/// The kind of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Topics,
    Partitions,
    Clients,
    Groups,
    /// The partitions of one group, with its positions.
    Offsets,
}

/// A column of a list.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Column {
    pub(crate) title: &'static str,
    pub(crate) format: Format,
}

/// The way in which a column is aligned and sorted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    /// Text, in alphabetical order.
    Text,
    /// A state, the worst first.
    State,
    /// A number, the largest first. The column has at least this width, so that it does not move
    /// when the number changes.
    Number(usize),
}

const fn text(title: &'static str) -> Column {
    Column { title, format: Format::Text }
}

const fn state(title: &'static str) -> Column {
    Column { title, format: Format::State }
}

const fn number(title: &'static str, width: usize) -> Column {
    Column { title, format: Format::Number(width) }
}

const TOPICS: &[Column] = &[
    text("TOPIC"),
    state("STATE"),
    number("IN/s", 10),
    number("OUT/s", 10),
    number("SIZE", 10),
    number("RECORDS/s", 0),
    number("PARTITIONS", 0),
];

const PARTITIONS: &[Column] = &[
    text("PARTITION"),
    state("STATE"),
    number("LEADER", 0),
    number("RECORDS/s", 0),
    number("SIZE", 10),
    text("ISR"),
    number("AVG IN/s", 10),
    number("AVG OUT/s", 10),
    number("END", 11),
];

const CLIENTS: &[Column] = &[
    text("CLIENT"),
    state("STATE"),
    number("IN/s", 10),
    number("OUT/s", 10),
    text("USER"),
    text("ADDRESS"),
    text("TOPICS"),
    text("LAST ERROR"),
    number("REQUESTS/s", 0),
    number("CONNECTIONS", 0),
    text("SOFTWARE"),
];

const GROUPS: &[Column] = &[
    text("GROUP"),
    state("TREND"),
    number("LAG", 9),
    number("BEHIND", 7),
    number("MEMBERS", 0),
    number("LOST", 5),
    text("STATE"),
    number("STALLED", 0),
    number("CATCH-UP", 0),
    number("EXPIRES", 0),
    text("TOPICS"),
];

const OFFSETS: &[Column] = &[
    text("PARTITION"),
    number("LAG", 9),
    number("COMMITTED", 11),
    number("END", 11),
    text("MEMBER"),
];

impl Kind {
    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::Topics => "Topics",
            Self::Partitions | Self::Offsets => "Partitions",
            Self::Clients => "Clients",
            Self::Groups => "Groups",
        }
    }

    pub(crate) fn columns(self) -> &'static [Column] {
        match self {
            Self::Topics => TOPICS,
            Self::Partitions => PARTITIONS,
            Self::Clients => CLIENTS,
            Self::Groups => GROUPS,
            Self::Offsets => OFFSETS,
        }
    }

    /// Returns the column by which the list is sorted at first, and the one that breaks ties.
    pub(super) fn order(self) -> [usize; 2] {
        match self {
            Self::Topics | Self::Clients => [2, 3],
            Self::Partitions => [3, 6],
            Self::Groups => [1, 2],
            Self::Offsets => [1, 1],
        }
    }

    pub(crate) fn source(self) -> Source {
        match self {
            Self::Topics | Self::Partitions => Source::Partitions,
            Self::Clients => Source::Clients,
            Self::Groups | Self::Offsets => Source::Groups,
        }
    }
}
