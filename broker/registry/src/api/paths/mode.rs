//! `/mode`: the mode of a subject, of a context or of the whole registry.

use protocol::acl::Operation;
use serde::Deserialize;
use serde_json::json;

use crate::api::call::{Call, require_valid_name};
use crate::api::failure::{Code, Failure, Outcome};
use crate::api::reply;
use crate::catalog::{Mode, Slot, subject};

#[derive(Deserialize)]
struct Change {
    mode: Option<String>,
}

pub(in crate::api) fn get(call: &mut Call<'_>) -> Outcome {
    let scope = call.scope();
    call.access.require_to_see_settings(&scope)?;
    let mode = if call.query.flag("defaultToGlobal") {
        call.catalog.mode(&scope)
    } else {
        own(call, &scope).ok_or_else(|| {
            let reason = format!("Subject '{scope}' does not have subject-level mode configured");
            Code::NoOwnMode.because(reason)
        })?
    };
    reply::json(&json!({"mode": mode.name()}))
}

pub(in crate::api) fn put(call: &mut Call<'_>) -> Outcome {
    let scope = call.scope();
    call.access.require_to_configure(&scope)?;
    require_valid_name(&scope)?;
    let change: Change = call.request.body()?;
    let mode = change.mode.as_deref().and_then(Mode::named).ok_or_else(|| {
        let reason =
            "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT";
        Code::InvalidMode.because(reason)
    })?;
    if mode == Mode::Import {
        require_importable(call, &scope)?;
    }
    let mut draft = call.draft();
    draft.set_mode(&scope, mode);
    call.commit(draft)?;
    reply::json(&json!({"mode": mode.name()}))
}

pub(in crate::api) fn delete(call: &mut Call<'_>) -> Outcome {
    let scope = call.scope();
    call.access.require_to_configure(&scope)?;
    let old = own(call, &scope);
    let is_recursive = call.query.flag("recursive");
    if old.is_none() && !is_recursive {
        return Err(Failure::subject_not_found(&scope));
    }
    let mut draft = call.draft();
    draft.remove(&Slot::Mode(scope.as_str().into()));
    if is_recursive {
        let inner = call.catalog.scopes_with_mode().filter(|name| subject::split(name).0 == scope);
        for subject in inner {
            draft.remove(&Slot::Mode(subject.into()));
        }
    }
    call.commit_regardless_of_size(draft)?;
    reply::json(&json!({"mode": old.map(Mode::name)}))
}

/// Returns a scope's own mode. The global one always exists.
fn own(call: &Call<'_>, scope: &str) -> Option<Mode> {
    let is_global = scope.is_empty() || scope == subject::GLOBAL_CONTEXT;
    call.catalog.own_mode(scope).or(is_global.then_some(Mode::ReadWrite))
}

fn require_importable(call: &Call<'_>, scope: &str) -> Outcome<()> {
    call.access.require_on_cluster(Operation::Alter)?;
    let skips_check = call.query.flag("force") || call.catalog.mode(scope) == Mode::Import;
    if skips_check || call.catalog.versions_in(scope).all(|version| version.is_deleted) {
        return Ok(());
    }
    let reason = "Cannot import since found existing subjects. Add force=true to import anyway";
    Err(Code::NotPermitted.because(reason))
}
