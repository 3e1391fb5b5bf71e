//! Tests of the indexes of ACLs.

use protocol::acl::{Operation, PatternType, Permission, ResourceType};

use super::Image;
use crate::metadata::{AclEntry, AclFilter, AclRecord, PatternFilter, ResourcePattern};

const NAMES: [&str; 5] = ["*", "a", "ab", "abc", "b"];
const PRINCIPALS: [&str; 3] = ["User:*", "User:ada", "User:adam"];

/// Returns an image in which entries were created for all names and principals, and every third was
/// deleted.
fn image() -> Image {
    let mut records = Vec::new();
    for resource in [ResourceType::Topic, ResourceType::Group] {
        for (name, principal) in NAMES.into_iter().flat_map(|name| PRINCIPALS.map(|it| (name, it)))
        {
            for (pattern, operation) in [
                (PatternType::Literal, Operation::Read),
                (PatternType::Literal, Operation::Write),
                (PatternType::Prefixed, Operation::All),
                (PatternType::Prefixed, Operation::Read),
            ] {
                let principal = principal.into();
                let host = "*".into();
                let entry = AclEntry { principal, host, operation, permission: Permission::Allow };
                let pattern = ResourcePattern { resource, pattern, name: name.into() };
                records.push(AclRecord { pattern, entry, is_present: true });
            }
        }
    }
    let deleted = records.iter().step_by(3).map(|it| AclRecord { is_present: false, ..it.clone() });
    let mut image = Image::default();
    for record in records.iter().cloned().chain(deleted) {
        image.fold(&record.into());
    }
    image
}

#[test]
fn every_filter_finds_the_same_entries_as_a_scan() {
    use PatternFilter::{Any, Literal, Match, Prefixed};
    let image = image();
    assert_eq!(Image::default().apply(&image.to_records()), image);
    let mut all: Vec<(ResourcePattern, AclEntry)> = Vec::new();
    for (pattern, entries) in image.acls().iter() {
        all.extend(entries.iter().map(|entry| (pattern.clone(), entry.clone())));
    }
    for name in NAMES.map(Some).into_iter().chain([Some("abcd"), None]) {
        for principal in PRINCIPALS.map(Some).into_iter().chain([None]) {
            for pattern in [Any, Literal, Match, Prefixed] {
                for resource in [Some(ResourceType::Group), None] {
                    let filter = AclFilter {
                        resource,
                        name: name.map(Into::into),
                        pattern,
                        principal: principal.map(Into::into),
                        host: None,
                        operation: None,
                        permission: None,
                    };
                    let mut scanned = all.clone();
                    scanned
                        .retain(|it| filter.matches_pattern(&it.0) && filter.matches_entry(&it.1));
                    assert_eq!(image.acls().matching(&filter), scanned, "{filter:?}");
                }
            }
        }
    }
}
