//! The schemas to which a schema refers.

use std::collections::BTreeSet;

use schemas::{Import, Invalid, Source};

use super::call::{Call, VersionSelector};
use super::checks::{CheckResult, Purpose, SourceId};
use super::work_budget::WorkBudget;
use crate::catalog::{Catalog, Content, Reference, Version};

/// The direct and indirect references of a schema, each after those that it refers to.
#[derive(Debug)]
pub(super) struct Imports<'a> {
    catalog: &'a Catalog,
    /// The first reference with a name counts. This also ends cycles.
    names: BTreeSet<&'a str>,
    found: Vec<(&'a Reference, &'a Version)>,
}

impl<'a> Imports<'a> {
    /// Follows the references of a schema in a context.
    pub(super) fn of(
        catalog: &'a Catalog,
        context: &str,
        content: &'a Content,
        work_budget: &mut WorkBudget,
    ) -> CheckResult<Self> {
        let mut imports = Self { catalog, names: BTreeSet::new(), found: Vec::new() };
        imports.follow(context, content, work_budget)?;
        Ok(imports)
    }

    pub(super) fn versions(&self) -> impl Iterator<Item = &'a Version> {
        self.found.iter().map(|&(_, version)| version)
    }

    /// Returns everything that a parser needs for the schema with these imports.
    pub(super) fn source(&self, content: &Content, is_stored: bool) -> Source {
        let imports = self.found.iter().map(|(reference, version)| Import {
            name: reference.name.clone(),
            text: version.content.text.clone(),
        });
        let format = content.format;
        let text = content.text.clone();
        Source { format, text, imports: imports.collect(), is_stored }
    }

    /// The limit on the number of names also limits the depth of this recursion.
    fn follow(
        &mut self,
        context: &str,
        content: &'a Content,
        work_budget: &mut WorkBudget,
    ) -> CheckResult<()> {
        for reference in &content.references {
            work_budget.spend(WorkBudget::NAME + reference.name.len())?;
            if !self.names.insert(&reference.name) {
                continue;
            }
            if self.names.len() > Source::IMPORTS_MAX {
                return Err(too_many());
            }
            work_budget.spend(WorkBudget::LOOKUP + context.len() + reference.subject.len())?;
            let version =
                target(self.catalog, context, reference).ok_or_else(|| missing(reference))?;
            self.follow(version.context(), &version.content, work_budget)?;
            self.found.push((reference, version));
        }
        Ok(())
    }
}

/// Returns the id of the source of a stored version.
pub(super) fn intern_stored(
    call: &mut Call<'_>,
    version: &Version,
    purpose: Purpose,
) -> CheckResult<SourceId> {
    let work_budget = call.checks.work_budget(purpose);
    let imports = Imports::of(call.catalog, version.context(), &version.content, work_budget)?;
    call.checks.intern(imports.source(&version.content, true), purpose)
}

/// Returns the version that a reference names from a context. -1 stands for the latest.
pub(super) fn target<'a>(
    catalog: &'a Catalog,
    context: &str,
    reference: &Reference,
) -> Option<&'a Version> {
    let subject_version = reference.target(context);
    match subject_version.version {
        -1 => VersionSelector::Latest.of(catalog, &subject_version.subject),
        _ => catalog.version(&subject_version),
    }
}

pub(super) fn missing(reference: &Reference) -> Invalid {
    Invalid::Malformed(format!(
        "No schema reference found for subject \"{}\" and version {}. Register it first",
        reference.subject, reference.version
    ))
}

pub(super) fn too_many() -> Invalid {
    let max = Source::IMPORTS_MAX;
    Invalid::TooLarge(format!("a schema may have at most {max} direct and indirect references"))
}
