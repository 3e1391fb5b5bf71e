//! A schema in a response.

use std::sync::Arc;

use schemas::{Form, Format};
use serde::Serialize;
use uuid::Uuid;

use super::call::Call;
use super::checks::Purpose;
use super::failure::{Failure, Outcome};
use super::imports::Imports;
use crate::catalog::{Metadata, Reference, RuleSet, Version};

/// The JSON of a version. Some paths leave out its subject, its number or its id.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct View<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) id: Option<i32>,
    guid: Uuid,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_type: Option<&'static str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<&'a Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rule_set: Option<&'a RuleSet>,
    pub(super) schema: Arc<str>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    deleted: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) max_id: Option<i32>,
}

impl<'a> View<'a> {
    /// Shows a version as it is stored.
    pub(super) fn stored(version: &'a Version) -> Self {
        let content = &version.content;
        Self {
            subject: Some(&version.subject_version.subject),
            version: Some(version.subject_version.version),
            id: Some(version.id),
            guid: version.guid,
            schema_type: content.schema_type(),
            references: content.references.clone(),
            metadata: content.metadata.as_deref(),
            rule_set: content.rules.as_deref(),
            schema: content.text.clone(),
            deleted: version.is_deleted,
            max_id: None,
        }
    }

    /// Shows a version as the parameters `format` and `referenceFormat` ask.
    pub(super) fn requested(call: &mut Call<'_>, version: &'a Version) -> Outcome<Self> {
        let mut view = Self::stored(version);
        if let (Some(form @ Form::Resolved), Format::Avro)
        | (Some(form @ Form::Serialized), Format::Protobuf) =
            (call.query.form(), version.content.format)
        {
            view.schema = rewrite(call, version, form)?;
        }
        if call.query.text("referenceFormat") == Some("qualified") {
            for reference in &mut view.references {
                reference.subject = reference.target(version.context()).subject;
            }
        }
        Ok(view)
    }
}

fn rewrite(call: &mut Call<'_>, version: &Version, form: Form) -> Outcome<Arc<str>> {
    let failed = |error| Failure::invalid("The schema cannot be written in this format", &error);
    let work_budget = call.checks.work_budget(Purpose::Needed);
    let imports = Imports::of(call.catalog, version.context(), &version.content, work_budget)
        .map_err(failed)?;
    if form == Form::Resolved {
        imports.versions().try_for_each(|version| call.require_reference(version))?;
    }
    let source_id = call
        .checks
        .intern(imports.source(&version.content, true), Purpose::Needed)
        .map_err(failed)?;
    call.checks.text(source_id, form, Purpose::Needed)?.map_err(failed)
}
