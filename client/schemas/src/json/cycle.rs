//! Cycles of subschemas that all apply to the same value. Such a cycle has no meaning, and would
//! prove its own compatibility.

use super::node::Node;
use crate::model::Invalid;

/// The keywords whose subschemas apply to the value itself, and not to a part of it.
const IN_PLACE: [&str; 9] =
    ["$ref", "allOf", "anyOf", "oneOf", "not", "if", "then", "else", "dependentSchemas"];

/// Fails if there is such a cycle. It removes the nodes that no other leads to, until none is left.
pub(super) fn check(nodes: &[Node]) -> Result<(), Invalid> {
    let mut parents = vec![0_usize; nodes.len()];
    for child in nodes.iter().flat_map(in_place) {
        parents[child] += 1;
    }
    let mut removable: Vec<_> = (0..nodes.len()).filter(|&index| parents[index] == 0).collect();
    while let Some(index) = removable.pop() {
        for child in in_place(&nodes[index]) {
            parents[child] -= 1;
            if parents[child] == 0 {
                removable.push(child);
            }
        }
    }
    if parents.iter().any(|&count| count > 0) {
        return Err(Invalid::Malformed(
            "a '$ref' leads back to itself without entering a property or an item. Remove the \
             cycle, or move the '$ref' into 'properties' or 'items'"
                .into(),
        ));
    }
    Ok(())
}

fn in_place(node: &Node) -> impl Iterator<Item = usize> {
    let children = node.children.iter().filter(|child| IN_PLACE.contains(&&*child.keyword));
    children.map(|child| child.node.0)
}
