//! The properties of a configuration key, as text.

use config::catalogue::{KeyInfo, Owner};
use config::{Check, Class};

/// Returns the owner of a key, in a word or two.
pub(super) fn owner(owner: Owner) -> &'static str {
    match owner {
        Owner::Broker => "broker",
        Owner::Topic => "topic",
        Owner::Group => "group",
        Owner::ClientMetrics => "client metrics",
    }
}

/// Returns how the broker treats a key, in a word or two.
pub(in crate::commands) fn class(class: Class) -> &'static str {
    match class {
        Class::Supported => "supported",
        Class::NoEffect(_) => "no effect",
        Class::Refused(_) => "refused",
    }
}

/// Returns the reason why a key has no effect, or is refused.
pub(super) fn reason(info: &KeyInfo) -> Option<&'static str> {
    match info.definition.class {
        Class::Supported => None,
        Class::NoEffect(reason) | Class::Refused(reason) => Some(reason),
    }
}

/// Describes the allowed values, if the key accepts only some values of its type.
pub(super) fn range(info: &KeyInfo) -> Option<String> {
    (info.definition.check != Check::Any).then(|| info.definition.check.describe())
}
