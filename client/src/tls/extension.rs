//! An extension of a certificate, and Java's rules for it.

use super::der::{content, items};

/// An object identifier in DER, with its tag and length.
pub(super) type Id = &'static [u8];

pub(super) const KEY_USAGE: Id = &[6, 3, 85, 29, 15];
pub(super) const ALTERNATIVE_NAMES: Id = &[6, 3, 85, 29, 17];
pub(super) const BASIC_CONSTRAINTS: Id = &[6, 3, 85, 29, 19];
pub(super) const NAME_CONSTRAINTS: Id = &[6, 3, 85, 29, 30];
const POLICIES: Id = &[6, 3, 85, 29, 32];
const POLICY_CONSTRAINTS: Id = &[6, 3, 85, 29, 36];
pub(super) const EXTENDED_KEY_USAGE: Id = &[6, 3, 85, 29, 37];
const INHIBIT_ANY_POLICY: Id = &[6, 3, 85, 29, 54];

/// An extension. Each part is in DER, with its tag and length.
pub(super) struct Extension<'a> {
    pub(super) whole: &'a [u8],
    pub(super) id: &'a [u8],
    pub(super) is_critical: bool,
    pub(super) value: &'a [u8],
}

impl<'a> Extension<'a> {
    pub(super) fn parse(whole: &'a [u8]) -> Option<Self> {
        let (id, is_critical, value) = match items(whole)?[..] {
            [id, value] | [id, [1, 1, 0], value] => (id, false, value),
            [id, [1, 1, _], value] => (id, true, value),
            _ => return None,
        };
        Some(Self { whole, id, is_critical, value: content(value)? })
    }

    /// Returns whether we enforce all that Java enforces for this extension.
    ///
    /// Kafka asks for no policy, so policies have no effect unless a certificate of the chain
    /// requires one (`requireExplicitPolicy`). We do not evaluate them, and reject such a chain.
    pub(super) fn is_supported(&self) -> bool {
        let all = |test: fn(&[u8]) -> bool| {
            items(self.value).is_some_and(|items| items.into_iter().all(test))
        };
        match self.id {
            KEY_USAGE | EXTENDED_KEY_USAGE | ALTERNATIVE_NAMES | BASIC_CONSTRAINTS
            | NAME_CONSTRAINTS | INHIBIT_ANY_POLICY => true,
            POLICY_CONSTRAINTS => all(|constraint| !matches!(constraint, [0x80, ..])),
            // Java rejects a critical policy that has qualifiers after its identifier.
            POLICIES if self.is_critical => {
                all(|policy| items(policy).is_some_and(|parts| parts.len() == 1))
            }
            _ => !self.is_critical,
        }
    }
}
