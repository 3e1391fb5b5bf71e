//! An estimate of the part of the catalog that a request reads if it parses nothing.

use uuid::Uuid;

use super::Request;
use crate::catalog::{Catalog, subject};

/// The maximum number of versions and contexts that a request may read without a worker.
const ENTRIES_MAX: usize = 200;

/// Returns whether a request may read too much for a network thread. It assumes the worst about the
/// caller's permissions.
pub(super) fn reads_many_entries(request: &Request, catalog: &Catalog) -> bool {
    if let Ok(guid) = Uuid::try_parse(request.segment("{guid}")) {
        return count(catalog.with_guid(guid)) > ENTRIES_MAX;
    }
    let id = request.segment("{id}").parse::<i32>().ok();
    let named = match id {
        Some(_) => request.qualify(request.query.text("subject").unwrap_or("")),
        None if request.is_below_subject() => request.qualify(request.segment("{subject}")),
        None => return false,
    };
    let target = catalog.alias_target(&named).unwrap_or(named);
    let (own, name) = subject::split(&target);
    let others = (own.is_empty() && !name.is_empty()).then(|| catalog.contexts());
    let mut entries = 0;
    for context in std::iter::once(own).chain(others.into_iter().flatten()) {
        let qualified = format!("{context}{name}");
        let holders = id.map_or(0, |id| count(catalog.versions_with_id(context, id)));
        entries += 1 + holders + count(catalog.versions(&qualified));
        if entries > ENTRIES_MAX {
            return true;
        }
    }
    false
}

fn count(items: impl Iterator) -> usize {
    items.take(ENTRIES_MAX + 1).count()
}
