//! One attempt to answer a request.

use protocol::acl::Operation;

use super::access::{Access, GET};
use super::failure::{Code, Failure, Outcome};
use super::query::Query;
use super::{Checks, Context, Request};
use crate::catalog::{Catalog, Draft, Mode, SubjectVersion, Version, subject};
use crate::record::Entry;

/// The maximum size of the keys and values of one answer, which are appended as one batch.
pub(super) const ENTRIES_BYTES_MAX: usize = 8_000_000;

/// The maximum length of a new subject's name, with its context.
const SUBJECT_BYTES_MAX: usize = 1024;

/// The argument of a handler: the request, the catalog, and the records of the answer so far.
pub(super) struct Call<'a> {
    pub(super) request: &'a Request,
    pub(super) query: &'a Query,
    pub(super) context: &'a Context<'a>,
    pub(super) catalog: &'a Catalog,
    pub(super) access: Access<'a>,
    pub(super) checks: &'a mut Checks,
    entries: Vec<Entry>,
}

/// The version that a path names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum VersionSelector {
    Latest,
    Number(i32),
}

impl<'a> Call<'a> {
    pub(super) fn new(
        request: &'a Request,
        context: &'a Context<'a>,
        checks: &'a mut Checks,
    ) -> Self {
        let query = &request.query;
        let catalog = context.catalog;
        let access = Access(context.caller_permissions);
        Self { request, query, context, catalog, access, checks, entries: Vec::new() }
    }

    pub(super) fn into_entries(self) -> Vec<Entry> {
        self.entries
    }

    /// Returns the subject or the context that the path names. The empty name is the global scope.
    pub(super) fn scope(&self) -> String {
        self.request.qualify(self.request.segment("{subject}"))
    }

    /// Returns the path's subject, or the one for which it is an alias. The caller needs one of
    /// these permissions for both.
    pub(super) fn subject(&self, operations: &[Operation]) -> Outcome<String> {
        let named = self.scope();
        self.access.require(operations, &named)?;
        let Some(target) = self.catalog.alias_target(&named) else { return Ok(named) };
        self.access.require(operations, &target)?;
        Ok(target)
    }

    /// Returns a subject. If it names no context, the subjects with its name in the other contexts
    /// follow, as far as the caller may get them.
    pub(super) fn subjects_across_contexts(
        &self,
        named: &str,
    ) -> impl Iterator<Item = String> + use<'a> {
        let catalog = self.catalog;
        let access = self.access;
        let name = named.to_owned();
        let contexts = subject::split(named).0.is_empty().then(|| catalog.contexts());
        let others = contexts.into_iter().flatten().map(move |context| format!("{context}{name}"));
        let others =
            others.filter(move |other| catalog.has_subject(other) && access.may(GET, other));
        std::iter::once(named.to_owned()).chain(others)
    }

    /// Parses the version in the path.
    pub(super) fn wanted(&self) -> Outcome<VersionSelector> {
        let text = self.request.segment("{version}").trim();
        match text.parse::<i32>() {
            Ok(number) if number > 0 => Ok(VersionSelector::Number(number)),
            Ok(-1) => Ok(VersionSelector::Latest),
            _ if text.eq_ignore_ascii_case("latest") => Ok(VersionSelector::Latest),
            _ => Err(Code::InvalidVersion.because(format!(
                "The specified version '{text}' is not a valid version id. Allowed values are \
                 between [1, 2^31-1] and the string \"latest\""
            ))),
        }
    }

    /// Fails if a subject or a context is in a read-only mode.
    pub(super) fn require_writable(&self, scope: &str) -> Outcome<()> {
        if matches!(self.catalog.mode(scope), Mode::ReadWrite | Mode::Import) {
            return Ok(());
        }
        let name =
            if scope.is_empty() { "The registry".into() } else { format!("Subject {scope}") };
        Err(Code::NotPermitted
            .because(format!("{name} is in read-only mode. Set its mode to READWRITE first")))
    }

    pub(super) fn draft(&self) -> Draft {
        Draft::new(self.catalog, self.context.owner)
    }

    /// Makes a draft the records of the answer, unless the registry would grow beyond its limits.
    pub(super) fn commit(&mut self, draft: Draft) -> Outcome<()> {
        let after = self.commit_regardless_of_size(draft)?;
        let before = self.catalog;
        let context = self.context;
        if after.bytes() > before.bytes().max(context.bytes_max) {
            return Err(full("The registry", context.bytes_max, "schema.registry.max.bytes"));
        }
        if let Some(owner) = context.owner
            && after.bytes_of(owner) > before.bytes_of(owner).max(context.bytes_per_owner_max)
        {
            let setting = "schema.registry.max.bytes.per.user";
            return Err(full(owner, context.bytes_per_owner_max, setting));
        }
        Ok(())
    }

    /// Makes a draft the records of the answer, even in a full registry. Returns the new catalog.
    pub(super) fn commit_regardless_of_size(&mut self, draft: Draft) -> Outcome<Catalog> {
        let (after, entries) = draft.finish();
        if let Some(offset) = after.unaccepted_offset() {
            return Err(Code::NotPermitted.because(format!(
                "The registry is read-only, because the record at offset {offset} of _schemas is \
                 unreadable and may have held an id. Run `sapwood schema check`"
            )));
        }
        let size =
            |entry: &Entry| entry.key.len() + entry.value.as_ref().map_or(0, |value| value.len());
        if entries.iter().map(size).sum::<usize>() > ENTRIES_BYTES_MAX {
            return Err(Code::TooLarge.because(format!(
                "The change needs more than {ENTRIES_BYTES_MAX} bytes of records. Change fewer \
                 versions or subjects at once"
            )));
        }
        self.entries = entries;
        Ok(after)
    }
}

impl VersionSelector {
    /// Returns this version of a subject. A number also finds a soft-deleted one.
    pub(super) fn of<'c>(self, catalog: &'c Catalog, subject: &str) -> Option<&'c Version> {
        match self {
            Self::Latest => catalog.latest(subject),
            Self::Number(version) => {
                catalog.version(&SubjectVersion { subject: subject.into(), version })
            }
        }
    }

    pub(super) fn not_found(self) -> Failure {
        let number = match self {
            Self::Latest => -1,
            Self::Number(number) => number,
        };
        Code::VersionNotFound.because(format!("Version {number} not found."))
    }
}

/// Fails if a subject or a context may not be created with this name.
pub(super) fn require_valid_name(scope: &str) -> Outcome<()> {
    let name = subject::split(scope).1;
    let is_reserved = ["__GLOBAL", "__EMPTY", "*", subject::PLACEHOLDER].contains(&name);
    if is_reserved || scope.len() > SUBJECT_BYTES_MAX || scope.contains(char::is_control) {
        return Err(Code::InvalidSubject.because(format!(
            "The specified subject '{scope}' is not valid. A name must not be reserved, contain \
             control characters, or be longer than {SUBJECT_BYTES_MAX} bytes"
        )));
    }
    Ok(())
}

fn full(owner: &str, bytes_max: usize, setting: &str) -> Failure {
    Code::TooLarge.because(format!(
        "{owner} would exceed its limit of {bytes_max} bytes of schemas and settings. Delete \
         subjects permanently, or raise {setting}"
    ))
}
