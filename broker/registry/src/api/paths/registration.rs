//! `POST /subjects/{subject}/versions`: registration and import.

use protocol::acl::Operation;
use protocol::extension::RegistryReply;
use schemas::{Form, Format};
use serde_json::json;

use super::version::require_unreferenced;
use crate::api::access::GET;
use crate::api::call::{Call, ENTRIES_BYTES_MAX, require_valid_name};
use crate::api::candidate::{Candidate, invalid};
use crate::api::comparison::Comparison;
use crate::api::failure::{Code, Failure, Outcome};
use crate::api::submission::Submission;
use crate::api::view::View;
use crate::api::{imports, reply};
use crate::catalog::{Content, Metadata, Mode, Slot, SubjectVersion, Version, subject, to_json};

/// The maximum size of a stored text.
const TEXT_BYTES_MAX: usize = 1 << 20;

/// The maximum size of a schema's metadata and rules.
const ANNOTATION_BYTES_MAX: usize = 256 << 10;

/// The size of a version's key without its subject, rounded up.
const KEY_OVERHEAD_BYTES: usize = 100;

/// A request to register a schema.
struct Registration<'a> {
    subject: String,
    candidate: Candidate,
    /// The id that the client asks for.
    id: Option<i32>,
    /// The version that the client asks for: 0 for any, and -1 for the newest.
    number: i32,
    /// True if the subject is an [imported file](crate::api::proto_imports) without an ACL.
    is_foreign_import: bool,
    /// The subject's versions that are not deleted, oldest first. Of a foreign import, it has only
    /// those that the caller may use.
    live: Vec<&'a Version>,
}

pub(in crate::api) fn register(call: &mut Call<'_>) -> Outcome {
    let registration = Registration::read(call)?;
    if let Some(known) = registration.known(call)? {
        return respond(call, known);
    }
    if registration.is_foreign_import && registration.may_add_import(call)? {
        call.context.caller_permissions.record_import(&registration.subject);
    } else {
        call.access.require(&[Operation::Write], &registration.subject)?;
    }
    registration.candidate.require_references(call)?;
    call.require_writable(&registration.subject)?;
    let subject = &registration.subject;
    let version = match (call.catalog.mode(subject) == Mode::Import, registration.id) {
        (false, None) => registration.add(call)?,
        (true, Some(id)) => registration.import(call, id)?,
        (false, Some(_)) => {
            let reason = "is not in import mode. Leave out the id, or set the mode to IMPORT";
            return Err(Code::NotPermitted.because(format!("Subject {subject} {reason}")));
        }
        (true, None) => {
            let reason = "is not in read-write mode. Send an id, or set the mode to READWRITE";
            return Err(Code::NotPermitted.because(format!("Subject {subject} {reason}")));
        }
    };
    respond(call, &version)
}

fn respond(call: &mut Call<'_>, version: &Version) -> Outcome {
    let mut view = View::requested(call, version)?;
    view.subject = None;
    reply::json(&view)
}

impl<'a> Registration<'a> {
    fn read(call: &mut Call<'a>) -> Outcome<Self> {
        // A request without a schema would get that of the latest version.
        let has_schema = || call.request.body().is_ok_and(|body: Submission| body.has_schema());
        let import = call.foreign_import().filter(|_| has_schema());
        let is_foreign_import = import.is_some();
        let subject = import.map_or_else(|| call.subject(GET), Ok)?;
        require_valid_name(&subject)?;
        let (context, name) = subject::split(&subject);
        if name.is_empty() || context == subject::GLOBAL_CONTEXT {
            let reason =
                format!("The specified subject '{subject}' is not valid. It only has settings");
            return Err(Code::InvalidSubject.because(reason));
        }
        let submission: Submission = call.request.body()?;
        let least_id = if call.catalog.mode(&subject) == Mode::Import { 0 } else { 1 };
        let id = submission.id.filter(|&id| id >= least_id);
        let number = submission.version;
        let candidate = Candidate::new(call, &subject, submission)?;
        let mut live =
            Vec::from_iter(call.catalog.versions(&subject).filter(|version| !version.is_deleted));
        if is_foreign_import {
            live.retain(|version| call.may_use_import(version));
        }
        Ok(Self { subject, candidate, id, number, is_foreign_import, live })
    }

    /// Returns whether a producer may add this version of an imported file without an ACL. Tenants
    /// evolve their versions independently, but only copy a file that an administrator maintains.
    fn may_add_import(&self, call: &mut Call<'_>) -> Outcome<bool> {
        let sent = &self.candidate.sent;
        let is_plain_file = sent.format == Format::Protobuf
            && sent.is_annotated_like(&Content::default())
            && self.id.is_none()
            && self.number == 0;
        if !is_plain_file || !call.may_add_to_import(&self.subject) {
            return Ok(false);
        }
        let catalog = call.catalog;
        let versions = catalog.versions(&self.subject).filter(|version| !version.is_deleted);
        match versions.filter(|version| catalog.owner_of(version).is_none()).last() {
            Some(maintained) => self.candidate.has_text_of(call, maintained),
            None => Ok(true),
        }
    }

    /// Returns the version that already has this schema, with the id and the number asked for.
    fn known(&self, call: &mut Call<'_>) -> Outcome<Option<&'a Version>> {
        let newest = self.live.last().map(|version| version.subject_version.version);
        let number =
            if self.number < 0 { newest } else { Some(self.number).filter(|&number| number > 0) };
        let mut versions = self.live.clone();
        versions.retain(|version| self.id.is_none_or(|id| id == version.id));
        versions.retain(|version| {
            number.is_none_or(|number| number == version.subject_version.version)
        });
        let config = &self.candidate.config;
        let adds_metadata = config.default_metadata.is_some() || config.override_metadata.is_some();
        let adds_rules = config.default_rule_set.is_some() || config.override_rule_set.is_some();
        if (adds_metadata || adds_rules) && self.id.is_none() {
            self.candidate.find(call, &self.candidate.inherited, &versions)
        } else {
            self.candidate.find_either(call, &versions)
        }
    }

    /// Adds the schema as the next version, if it is valid and compatible.
    fn add(&self, call: &mut Call<'_>) -> Outcome<Version> {
        let subject_version = self.next_subject_version(call)?;
        if self.number > 0 && self.number != subject_version.version {
            return Err(Code::InvalidSchema.because(format!(
                "Version is not one more than previous version. The next one is {}",
                subject_version.version
            )));
        }
        let content = self.new_content(call, subject_version.version)?;
        self.require_compatible(call)?;
        let catalog = call.catalog;
        let context = subject::split(&self.subject).0;
        let mut draft = call.draft();
        let id = catalog
            .id_of(context, &content)
            .or_else(|| draft.new_id(context, call.context.leadership));
        let id = id.ok_or_else(|| {
            Code::NotPermitted.because("The context has no ids left. Use another context")
        })?;
        // As in Confluent's registry, the new version replaces the soft-deleted ones with its id.
        for old in
            catalog.versions(&self.subject).filter(|version| version.is_deleted && version.id == id)
        {
            if catalog.referrers(&old.subject_version).next().is_none() {
                draft.remove(&Slot::Version(old.subject_version.clone()));
            }
        }
        let version = Version::new(subject_version, id, content);
        self.require_within_limits(call, &version)?;
        draft.add_version(&version);
        call.commit(draft)?;
        Ok(version)
    }

    /// Stores the schema with the client's id, without a comparison.
    fn import(&self, call: &mut Call<'_>, id: i32) -> Outcome<Version> {
        call.access.require_on_cluster(Operation::Alter)?;
        let subject_version = match self.number {
            ..=0 => self.next_subject_version(call)?,
            version => SubjectVersion { subject: self.subject.as_str().into(), version },
        };
        let version = Version::new(subject_version, id, self.imported_content(call, id)?);
        let mut draft = call.draft();
        if let Some(old) = call.catalog.version(&version.subject_version) {
            if !old.is_deleted {
                return Err(Code::NotPermitted.because(format!(
                    "Version {} of subject {} has another schema or id. Delete it first",
                    old.subject_version.version, self.subject
                )));
            }
            if old.content != version.content {
                require_unreferenced(old, call.catalog.referrers(&old.subject_version), true)?;
            }
            draft.remove(&Slot::Version(old.subject_version.clone()));
        }
        self.require_within_limits(call, &version)?;
        draft.add_version(&version);
        call.commit(draft)?;
        Ok(version)
    }

    fn next_subject_version(&self, call: &Call<'_>) -> Outcome<SubjectVersion> {
        let last = call
            .catalog
            .versions(&self.subject)
            .last()
            .map_or(0, |version| version.subject_version.version);
        let version = last.checked_add(1).ok_or_else(|| {
            Code::NotPermitted
                .because("The subject has no version numbers left. Use another subject")
        })?;
        Ok(SubjectVersion { subject: self.subject.as_str().into(), version })
    }

    /// Returns the content that is stored as the version `number`.
    fn new_content(&self, call: &mut Call<'_>, number: i32) -> Outcome<Content> {
        let text = self.candidate.valid_text(call)?;
        let mut content = Content { text, ..self.candidate.inherited.clone() };
        let context = subject::split(&self.subject).0;
        for reference in &content.references {
            if imports::target(call.catalog, context, reference)
                .is_none_or(|version| version.is_deleted)
            {
                return Err(invalid(&content, &imports::missing(reference)));
            }
        }
        if self.candidate.form == Form::Normalized {
            content.references.sort();
            content.references.dedup();
        }
        let is_numbered = |content: &Content| content.property(Metadata::VERSION).is_some();
        let follows_numbered =
            self.live.last().is_some_and(|version| is_numbered(&version.content));
        if follows_numbered || is_numbered(&content) || self.number != 0 {
            let properties = &mut content.metadata.get_or_insert_default().properties;
            properties.insert(Metadata::VERSION.into(), number.to_string());
        }
        Ok(content)
    }

    /// Returns the content for an imported id. It keeps the client's text, on which the guid
    /// depends.
    fn imported_content(&self, call: &mut Call<'_>, id: i32) -> Outcome<Content> {
        let candidate = &self.candidate;
        let catalog = call.catalog;
        if let Some(holder) = catalog.versions_with_id(subject::split(&self.subject).0, id).next() {
            let same = candidate.find(call, &candidate.sent, &[holder])?;
            return same.map(|version| version.content.clone()).ok_or_else(|| {
                let reason =
                    format!("Overwrite new schema with id {id} is not permitted. Use another id");
                Code::NotPermitted.because(reason)
            });
        }
        let mut content = candidate.sent.clone();
        let text = candidate.text(call, candidate.form)?;
        let is_descriptor =
            content.format == Format::Protobuf && !content.text.contains([';', '{']);
        if is_descriptor || call.query.flag("normalize") {
            content.text = text;
        }
        Ok(content)
    }

    fn require_compatible(&self, call: &mut Call<'_>) -> Outcome<()> {
        let comparison = Comparison::of(call, &self.candidate, &self.live)?;
        if comparison.reasons.is_empty() {
            return Ok(());
        }
        let message = format!(
            "Schema being registered is incompatible with an earlier schema for subject \"{}\", \
             details: [{}]",
            self.subject,
            comparison.messages().join(", ")
        );
        let code = Code::Incompatible as i32;
        let body = json!({"error_code": code, "message": message, "reasons": comparison.reasons});
        Err(Failure::Refused(RegistryReply { status: 409, body: to_json(&body).into() }))
    }

    /// Fails if the version is too large, or if its subject could not be deleted with one batch.
    fn require_within_limits(&self, call: &Call<'_>, version: &Version) -> Outcome<()> {
        let content = &version.content;
        if content.text.len() > TEXT_BYTES_MAX || content.annotation_bytes() > ANNOTATION_BYTES_MAX
        {
            return Err(Code::TooLarge.because(format!(
                "Register operation failed because schema is too large. Its text may have \
                 {TEXT_BYTES_MAX} bytes, and its metadata and rules {ANNOTATION_BYTES_MAX}"
            )));
        }
        let versions_max = ENTRIES_BYTES_MAX / (2 * self.subject.len() + KEY_OVERHEAD_BYTES);
        if call.catalog.versions(&self.subject).count() >= versions_max {
            return Err(Code::TooLarge.because(format!(
                "Subject {} may have {versions_max} versions. Delete some permanently",
                self.subject
            )));
        }
        Ok(())
    }
}
