//! A schema that a client wants to find, test or register.

use std::collections::BTreeSet;
use std::sync::Arc;

use schemas::{Form, Format, Invalid, Source};

use super::call::Call;
use super::checks::{Purpose, SourceId};
use super::failure::{Failure, Outcome};
use super::imports::{self, Imports};
use super::submission::{Submission, with_inherited};
use crate::catalog::{Config, Content, Metadata, Reference, SubjectVersion, Version, subject};

/// A submitted schema whose references exist. It has not been parsed yet.
#[derive(Debug)]
pub(super) struct Candidate {
    /// The schema as it was sent, with numbers for the versions of its references.
    pub(super) sent: Content,
    /// The same with the metadata and rules that it inherits.
    pub(super) inherited: Content,
    /// The configuration that applies to its subject.
    pub(super) config: Config,
    /// Its source, which is validated as a new schema unless `validateNewSchemas` is false.
    pub(super) strict: SourceId,
    /// Its source, with the defects allowed that a stored schema may have.
    lenient: SourceId,
    /// The form in which it is stored and compared.
    pub(super) form: Form,
    /// The versions to which it refers, directly or not.
    imported: BTreeSet<SubjectVersion>,
}

impl Candidate {
    pub(super) fn new(call: &mut Call<'_>, subject: &str, submission: Submission) -> Outcome<Self> {
        let catalog = call.catalog;
        let context = subject::split(subject).0;
        let config = catalog.config(subject);
        let latest = catalog.latest(subject);
        let mut sent = submission.into_content(latest)?;
        let are_references_known = are_known(call, subject, &sent.references);
        pin_references(call, context, &mut sent, are_references_known)?;
        let normalizes = call.query.flag("normalize") || config.normalize == Some(true);
        let failed = |error: Invalid| invalid(&sent, &error);
        let work_budget = call.checks.work_budget(Purpose::Needed);
        let imports = Imports::of(catalog, context, &sent, work_budget).map_err(failed)?;
        let mut intern = |is_stored| {
            call.checks.intern(imports.source(&sent, is_stored), Purpose::Needed).map_err(failed)
        };
        let is_validated = config.validate_new_schemas != Some(false);
        let strict = intern(!is_validated)?;
        let lenient = intern(true)?;
        let candidate = Self {
            inherited: with_inherited(&sent, latest, &config),
            config,
            strict,
            lenient,
            form: if normalizes { Form::Normalized } else { Form::Stored },
            imported: imports.versions().map(|version| version.subject_version.clone()).collect(),
            sent,
        };
        // A parser's messages would reveal the referenced schemas.
        if !are_references_known {
            candidate.require_references(call)?;
        }
        Ok(candidate)
    }

    /// Fails unless the caller may get all schemas to which it refers.
    pub(super) fn require_references(&self, call: &Call<'_>) -> Outcome<()> {
        for subject_version in &self.imported {
            call.require_reference(
                call.catalog.version(subject_version).expect("the import was found"),
            )?;
        }
        Ok(())
    }

    /// Validates it as a new schema, and returns its text in its form.
    pub(super) fn valid_text(&self, call: &mut Call<'_>) -> Outcome<Arc<str>> {
        let text = call.checks.text(self.strict, self.form, Purpose::Needed)?;
        text.map_err(|error| invalid(&self.sent, &error))
    }

    /// Returns its text in a form, even if it has a defect that another registry would accept.
    pub(super) fn text(&self, call: &mut Call<'_>, form: Form) -> Outcome<Arc<str>> {
        match call.checks.text(self.strict, form, Purpose::Needed)? {
            Ok(text) => Ok(text),
            Err(error @ Invalid::TooLarge(_)) => Err(invalid(&self.sent, &error)),
            Err(error) => {
                let text = call.checks.text(self.lenient, form, Purpose::Needed)?;
                text.map_err(|_| invalid(&self.sent, &error))
            }
        }
    }

    /// Returns the last of `versions` that equals this schema, with the metadata and rules of
    /// `wanted`.
    pub(super) fn find<'v>(
        &self,
        call: &mut Call<'_>,
        wanted: &Content,
        versions: &[&'v Version],
    ) -> Outcome<Option<&'v Version>> {
        let alike =
            versions.iter().rev().copied().filter(|version| is_annotated_like(wanted, version));
        let (same, others): (Vec<&Version>, Vec<&Version>) =
            alike.partition(|version| self.has_references(&version.content.references));
        if let Some(&found) = same.iter().find(|version| version.content.text == self.sent.text) {
            return Ok(Some(found));
        }
        let text = self.text(call, self.form)?;
        if let Some(&found) = same.iter().find(|version| version.content.text == text) {
            return Ok(Some(found));
        }
        // Another registry, or an import, may have stored it with another spelling.
        if let Some(found) = search(call, &same, self.form, &text)? {
            return Ok(Some(found));
        }
        // Java's Avro serializer sends the definitions of its references within the schema.
        if self.sent.format == Format::Avro && self.sent.references.is_empty() && !others.is_empty()
        {
            let text = self.text(call, Form::Stored)?;
            return search(call, &others, Form::Resolved, &text);
        }
        Ok(None)
    }

    /// Returns the last of `versions` that equals this schema, as it was sent or with the inherited
    /// metadata and rules.
    pub(super) fn find_either<'v>(
        &self,
        call: &mut Call<'_>,
        versions: &[&'v Version],
    ) -> Outcome<Option<&'v Version>> {
        match self.find(call, &self.sent, versions)? {
            None if self.inherited != self.sent => self.find(call, &self.inherited, versions),
            found => Ok(found),
        }
    }

    /// Returns whether a version has this text. Its references may be other versions of the same
    /// files.
    pub(super) fn has_text_of(&self, call: &mut Call<'_>, version: &Version) -> Outcome<bool> {
        let stored = &version.content.text;
        Ok(*stored == self.sent.text || *stored == self.text(call, self.form)?)
    }

    fn has_references(&self, references: &[Reference]) -> bool {
        let own = &self.sent.references;
        own == references
            || self.form == Form::Normalized
                && BTreeSet::from_iter(own) == BTreeSet::from_iter(references)
    }
}

/// Returns whether a version of the subject has these references. Its readers may then send them.
fn are_known(call: &Call<'_>, subject: &str, references: &[Reference]) -> bool {
    !call.is_foreign_import(subject)
        && call.catalog.versions(subject).any(|version| version.content.references == references)
}

/// Checks that the direct references exist, and replaces `latest` by a number.
fn pin_references(
    call: &Call<'_>,
    context: &str,
    sent: &mut Content,
    are_known: bool,
) -> Outcome<()> {
    if sent.references.len() > Source::IMPORTS_MAX {
        return Err(invalid(sent, &imports::too_many()));
    }
    let mut pinned = Vec::new();
    for reference in &sent.references {
        let target = imports::target(call.catalog, context, reference);
        if !are_known && !target.is_some_and(|version| call.may_use_import(version)) {
            call.access.require_reference(&reference.target(context).subject)?;
        }
        let target = target.ok_or_else(|| invalid(sent, &imports::missing(reference)))?;
        pinned.push(Reference { version: target.subject_version.version, ..reference.clone() });
    }
    sent.references = pinned;
    Ok(())
}

/// Returns the first of `versions` that we would write as `text`. It gives up when its budget is
/// spent: the schema then becomes a new version, which is harmless.
fn search<'v>(
    call: &mut Call<'_>,
    versions: &[&'v Version],
    form: Form,
    text: &str,
) -> Outcome<Option<&'v Version>> {
    for &version in versions {
        let ours = match imports::intern_stored(call, version, Purpose::Search) {
            Ok(source_id) => call.checks.text(source_id, form, Purpose::Search)?,
            Err(error) => Err(error),
        };
        match ours {
            Ok(ours) if *ours == *text => return Ok(Some(version)),
            Ok(_) | Err(Invalid::Malformed(_)) => {}
            Err(Invalid::TooLarge(_)) => break,
        }
    }
    Ok(None)
}

/// Returns whether a version has the format, the metadata and the rules of `wanted`. A client need
/// not know the version's number, which the registry may have added to the metadata.
fn is_annotated_like(wanted: &Content, version: &Version) -> bool {
    let stored = &version.content;
    let has_number = wanted.property(Metadata::VERSION).is_none_or(|number| {
        stored.property(Metadata::VERSION) == Some(number)
            || number == version.subject_version.version.to_string()
    });
    wanted.format == stored.format && has_number && wanted.is_annotated_like(stored)
}

pub(super) fn invalid(content: &Content, error: &Invalid) -> Failure {
    Failure::invalid(format_args!("Invalid {} schema. Error", content.format.name()), error)
}
