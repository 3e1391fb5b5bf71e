//! A request in which one list or a pair of lists is full. It is generated from the
//! request's schema.

use std::fmt;

use protocol::validator::schema::{Element, Field, Kind};
use protocol::{ApiKey, varint, versions};
use uuid::Uuid;

use super::values::{self, FieldContext};

/// The lists that get one element even if they are not full, because a handler does little without
/// them.
const NEVER_EMPTY: &[&str] = &[
    "topics",
    "partitions",
    "partition_data",
    "partition_indexes",
    "protocols",
    "subscribed_topic_names",
    "subtopologies",
    "source_topics",
];

/// The length of the strings in the lists of a large request with long names.
const LONG_NAME_LEN: usize = 4000;

/// A request with none, one or two of its lists full.
#[derive(Clone, Debug)]
pub struct LargeRequest {
    pub(super) api: ApiKey,
    pub(super) version: i16,
    /// The paths of the full lists, such as `.topics.partitions`.
    full: Vec<String>,
    /// True if its only full list repeats one topic, partition, group or transactional id that
    /// exists.
    repeats: bool,
    has_long_names: bool,
    body: Node,
}

/// A value in the request.
#[derive(Clone, Debug)]
enum Node {
    Fixed { name: &'static str, len: usize },
    Text { name: &'static str, is_nullable: bool },
    Bytes { name: &'static str },
    Struct { is_nullable: bool, fields: Vec<Self> },
    List { length: Length, element: Box<Self> },
}

#[derive(Clone, Copy, Debug)]
enum Length {
    Empty,
    One,
    Full,
    /// Full, with other names and numbers than the list beside it, so that searching one for an
    /// element of the other takes longest.
    Disjoint,
    /// Full, with its first element in every position.
    Repeated,
}

/// The traits of a version that lead to other code in the broker.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Shape {
    lists: Vec<String>,
    /// The paths of the ids that replace names.
    ids: Vec<String>,
    /// True if Kafka 4.0 has dropped the version. The codec translates such a request.
    is_translated: bool,
    /// True for version 0 of an old API, which often has a meaning of its own.
    is_first: bool,
}

impl Shape {
    pub(super) fn of(api: ApiKey, version: i16, fields: &'static [Field]) -> Self {
        let mut planner = Planner::new(version, &[], false);
        planner.structure("", fields, false);
        Self {
            lists: planner.lists,
            ids: planner.ids,
            is_translated: version < versions::oldest_current(api),
            is_first: version == 0 && !versions::is_flexible(api, version),
        }
    }
}

impl LargeRequest {
    /// Returns two large requests for each list of a request, with distinct and with repeated items, and
    /// one for each pair of lists. A request without lists has one large request.
    pub(super) fn all(api: ApiKey, version: i16, fields: &'static [Field]) -> Vec<Self> {
        let plan = |full: Vec<String>, repeats: bool| {
            let body = Planner::new(version, &full, repeats).structure("", fields, false);
            Self { api, version, full, repeats, has_long_names: false, body }
        };
        let lists = Shape::of(api, version, fields).lists;
        let mut large_requests = Vec::new();
        for (at, list) in lists.iter().enumerate() {
            large_requests.extend([false, true].map(|repeats| plan(vec![list.clone()], repeats)));
            let pairs = lists[at + 1..].iter().map(|other| vec![list.clone(), other.clone()]);
            large_requests.extend(pairs.map(|pair| plan(pair, false)));
        }
        if large_requests.is_empty() { vec![plan(Vec::new(), false)] } else { large_requests }
    }

    /// Returns the same large request with long strings in its lists, or `None` if its full lists have no
    /// strings.
    pub(super) fn with_long_names(&self) -> Option<Self> {
        let long = Self { has_long_names: true, ..self.clone() };
        (long.body(100, 0, &[]).len() > 10 * LONG_NAME_LEN).then_some(long)
    }

    /// Encodes the body, with as many elements as `limit` allows for all lists together. `serial`
    /// names its group or transaction.
    pub(super) fn body(&self, limit: usize, serial: usize, topics: &[Uuid]) -> Vec<u8> {
        let is_flexible = self.is_extension() || versions::is_flexible(self.api, self.version);
        let name_len_min = if self.has_long_names { LONG_NAME_LEN } else { 0 };
        let count = self.count(limit);
        let mut writer = Writer { out: Vec::new(), is_flexible, count, name_len_min, depth: 0 };
        let context =
            FieldContext { api: self.api, version: self.version, serial, topics, index: 0 };
        writer.write(&self.body, context);
        if !self.is_extension() {
            return writer.out;
        }
        // DescribeCluster has one flag, and then one tagged field.
        let mut tagged_field_header = vec![0, 1];
        varint::write_u32(&mut tagged_field_header, self.api as u32);
        varint::write_u32(&mut tagged_field_header, writer.out.len() as u32);
        [tagged_field_header, writer.out].concat()
    }

    /// Encodes the whole frame. The arguments are those of [`Self::body`].
    pub(super) fn frame(&self, limit: usize, serial: usize, topics: &[Uuid]) -> Vec<u8> {
        let key = if self.is_extension() { ApiKey::DescribeCluster } else { self.api };
        let mut header = [(key as i16).to_be_bytes(), self.version.to_be_bytes()].concat();
        header.extend_from_slice(b"\0\0\0\x07\0\x07hostile");
        if versions::is_flexible(key, self.version) {
            header.push(0);
        }
        let body = self.body(limit, serial, topics);
        let size = (header.len() + body.len()) as u32;
        [size.to_be_bytes().to_vec(), header, body].concat()
    }

    pub(super) fn is_extension(&self) -> bool {
        versions::supported(self.api).is_none()
    }

    /// Returns the greatest length of the full lists that stays within the limit.
    fn count(&self, limit: usize) -> usize {
        let bits = (0..=limit.ilog2()).rev().map(|bit| 1_usize << bit);
        bits.fold(0_usize, |count, bit| {
            if self.body.elements(count + bit) <= limit { count + bit } else { count }
        })
    }
}

impl fmt::Display for LargeRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let repetition = if self.repeats { " repeated" } else { "" };
        let names = if self.has_long_names { " with long names" } else { "" };
        write!(f, "{:?} {} {}{repetition}{names}", self.api, self.version, self.full.join(" and "))
    }
}

impl Node {
    /// Returns the number of elements in all its lists, if a full one has `count`.
    fn elements(&self, count: usize) -> usize {
        match self {
            Self::Fixed { .. } | Self::Text { .. } | Self::Bytes { .. } => 0,
            Self::Struct { fields, .. } => fields.iter().map(|field| field.elements(count)).sum(),
            Self::List { length, element } => {
                length.indexes(count).len() * (1 + element.elements(count))
            }
        }
    }
}

impl Length {
    fn indexes(self, count: usize) -> std::ops::Range<usize> {
        match self {
            Self::Empty => 0..0,
            Self::One => 0..1,
            Self::Full | Self::Repeated => 0..count,
            Self::Disjoint => count..2 * count,
        }
    }
}

/// Turns a schema into nodes, and records the path of each list and id.
struct Planner<'a> {
    version: i16,
    full: &'a [String],
    repeats: bool,
    lists: Vec<String>,
    ids: Vec<String>,
}

impl<'a> Planner<'a> {
    fn new(version: i16, full: &'a [String], repeats: bool) -> Self {
        Self { version, full, repeats, lists: Vec::new(), ids: Vec::new() }
    }

    fn structure(&mut self, path: &str, fields: &'static [Field], is_nullable: bool) -> Node {
        let version = self.version;
        let existing = fields.iter().filter(|field| field.exists_in(version));
        let fields = existing.filter_map(|field| self.field(path, field)).collect();
        Node::Struct { is_nullable, fields }
    }

    /// Returns `None` for a tagged field, which is omitted.
    fn field(&mut self, parent: &str, field: &Field) -> Option<Node> {
        // AddPartitionsToTxn has this prefix on the fields that clients send.
        let name = field.name.trim_start_matches("v3_and_below_");
        let path = format!("{parent}.{name}");
        let is_nullable = field.is_nullable_in(self.version);
        let lists_before = self.lists.len();
        let node = match field.kind {
            Kind::Fixed(len) => {
                if len == size_of::<Uuid>() && field.tag_in(self.version).is_none() {
                    self.ids.push(path.clone());
                }
                Node::Fixed { name, len }
            }
            Kind::String => Node::Text { name, is_nullable },
            Kind::Bytes => Node::Bytes { name },
            Kind::Inline(fields) => self.structure(&path, fields, is_nullable),
            Kind::Array(element) => self.list(&path, name, element),
        };
        if field.tag_in(self.version).is_none() {
            return Some(node);
        }
        assert_eq!(
            self.lists.len(),
            lists_before,
            "a large request cannot fill the tagged field {path}"
        );
        None
    }

    fn list(&mut self, path: &str, name: &str, element: Element) -> Node {
        self.lists.push(path.to_owned());
        let is_inside = |inner: &str, outer: &str| inner.starts_with(&format!("{outer}."));
        let length = match self.full.iter().position(|full| full == path) {
            Some(1) if !is_inside(path, &self.full[0]) => Length::Disjoint,
            Some(_) if self.repeats => Length::Repeated,
            Some(_) => Length::Full,
            None if self.full.iter().any(|full| is_inside(full, path)) => Length::One,
            None if NEVER_EMPTY.contains(&name) => Length::One,
            None => Length::Empty,
        };
        let element = match element {
            Element::Fixed(len) => Node::Fixed { name: "index", len },
            Element::String => Node::Text { name: "name", is_nullable: false },
            Element::Struct { fields, .. } => self.structure(path, fields, false),
        };
        Node::List { length, element: Box::new(element) }
    }
}

struct Writer {
    out: Vec<u8>,
    is_flexible: bool,
    /// The length of a full list.
    count: usize,
    /// The length to which the strings in full lists are padded.
    name_len_min: usize,
    /// The number of full lists around the current node.
    depth: usize,
}

impl Writer {
    fn write(&mut self, node: &Node, context: FieldContext<'_>) {
        match node {
            Node::Fixed { name, len } => {
                let bytes = values::number(name, *len, context).to_be_bytes();
                self.out.extend_from_slice(&bytes[bytes.len().saturating_sub(*len)..]);
                self.out.resize(self.out.len() + len.saturating_sub(bytes.len()), 0);
            }
            Node::Text { name, is_nullable } => {
                let len_min = if self.depth > 0 { self.name_len_min } else { 0 };
                let text = values::text(name, *is_nullable, context).map(|text| {
                    [text.as_str(), &"x".repeat(len_min.saturating_sub(text.len()))].concat()
                });
                self.length(text.as_ref().map(String::len), size_of::<i16>());
                self.out.extend_from_slice(text.unwrap_or_default().as_bytes());
            }
            Node::Bytes { name } => {
                let bytes = values::bytes(name, context);
                self.length(Some(bytes.len()), size_of::<i32>());
                self.out.extend_from_slice(bytes);
            }
            Node::Struct { is_nullable, fields } => {
                if *is_nullable {
                    self.out.push(1_u8);
                }
                for field in fields {
                    self.write(field, context);
                }
                if self.is_flexible {
                    self.out.push(0_u8);
                }
            }
            Node::List { length, element } => {
                let indexes = length.indexes(self.count);
                self.length(Some(indexes.len()), size_of::<i32>());
                let outer_depth = self.depth;
                self.depth += usize::from(indexes.len() > 1);
                for index in indexes {
                    let index = if matches!(length, Length::Repeated) { 0 } else { index };
                    self.write(element, FieldContext { index, ..context });
                }
                self.depth = outer_depth;
            }
        }
    }

    /// Writes a length, or null. It has `width` bytes unless the version is flexible.
    fn length(&mut self, length: Option<usize>, width: usize) {
        let length = length.map_or(-1, |length| length as i32);
        if self.is_flexible {
            varint::write_u32(&mut self.out, (length + 1).cast_unsigned());
        } else {
            self.out.extend_from_slice(&length.to_be_bytes()[size_of::<i32>() - width..]);
        }
    }
}
