//! The message for a value that breaks a schema.

use boon::{ErrorKind, ValidationError};

use super::text::excerpt;

/// Describes one of the causes of an error, with its path in the value.
pub(super) fn describe(error: &ValidationError<'_, '_>) -> String {
    let cause = main_cause(error);
    let path = cause.instance_location.to_string();
    let path = if path.is_empty() { "/" } else { excerpt(&path) };
    format!("at {path}: {}", excerpt(&cause.kind.to_string()))
}

/// Returns the deepest cause. In a union, it belongs to the branch that the value most resembles.
fn main_cause<'e, 's, 'v>(error: &'e ValidationError<'s, 'v>) -> &'e ValidationError<'s, 'v> {
    if matches!(
        error.kind,
        ErrorKind::PropertyName { .. } | ErrorKind::Contains | ErrorKind::MinContains { .. }
    ) {
        return error;
    }
    let causes = error.causes.iter().rev().map(main_cause);
    causes.max_by_key(|cause| cause.instance_location.tokens.len()).unwrap_or(error)
}
