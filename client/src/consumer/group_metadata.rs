//! The identity of a group member, which lets a producer commit offsets on its behalf.

/// The identity of a group member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMetadata {
    /// The group id.
    pub group: String,
    /// The generation in which the member got its partitions; −1 if it has not joined.
    pub generation: i32,
    /// The member id; empty if it has not joined.
    pub member: String,
    /// The id of a static member (`group.instance.id`).
    pub instance: Option<String>,
}
