//! `/contexts`: the namespaces of subjects and ids.

use protocol::acl::Operation;
use protocol::extension::RegistryReply;

use crate::api::call::Call;
use crate::api::failure::{Code, Outcome};
use crate::api::reply;
use crate::catalog::{Slot, subject};

pub(in crate::api) fn list(call: &mut Call<'_>) -> Outcome {
    let sees_all = call.access.may_on_cluster(Operation::Describe);
    let visible = call.catalog.contexts().filter(|context| {
        let mut versions = call.catalog.versions_below(context);
        sees_all
            || versions.any(|version| {
                call.access.may(&[Operation::Describe], &version.subject_version.subject)
            })
    });
    let start = call.query.text("contextPrefix").unwrap_or("");
    let names = std::iter::once("").chain(visible).map(subject::context_name);
    reply::page(call.query, usize::MAX, names.filter(|name| name.starts_with(start)))
}

/// Deletes an empty context. Its placeholder stays, so its ids are not assigned again.
pub(in crate::api) fn delete(call: &mut Call<'_>) -> Outcome {
    call.access.require_on_cluster(Operation::Alter)?;
    let context = subject::prefix_of(call.request.segment("{context}"));
    if call.catalog.versions_in(&context).next().is_some() {
        return Err(Code::ContextNotEmpty.because(format!(
            "The specified context '{}' is not empty. Delete its subjects permanently first",
            subject::context_name(&context)
        )));
    }
    let mut draft = call.draft();
    draft.remove(&Slot::Context(context.into()));
    call.commit_regardless_of_size(draft)?;
    Ok(RegistryReply { status: 204, ..RegistryReply::default() })
}
