//! The parses and comparisons of one request.

use std::collections::BTreeMap;
use std::sync::Arc;

use schemas::{Form, Incompatibility, Invalid, Policy, Schema, Source, Steps};

use super::work_budget::WorkBudget;

/// The number of steps for all comparisons of a request.
const STEPS_MAX: usize = 3_000_000;

/// The number of bytes that a request may parse for checks that it cannot do without.
const NEEDED_BYTES_MAX: usize = 32 << 20;

/// The number of bytes that a request may parse to find a schema under another spelling.
const SEARCHED_BYTES_MAX: usize = 8 << 20;

/// The fixed cost of parsing a text, in bytes.
const TEXT_OVERHEAD_BYTES: usize = 256;

/// The result of a check.
pub(super) type CheckResult<T> = Result<T, Invalid>;

/// Caches the results of a request's checks by content, and limits their cost.
///
/// A request is answered once without a lock, and again under the write lock. The second answer
/// finds its checks here, so no schema is parsed while others wait.
#[derive(Debug)]
pub(crate) struct Checks {
    is_frozen: bool,
    source_ids: BTreeMap<Source, SourceId>,
    sources: Vec<Source>,
    /// The text of a source in each form that was asked for.
    texts: BTreeMap<(SourceId, u8), CheckResult<Arc<str>>>,
    /// The incompatibilities for each reader, writer and policy.
    comparisons: BTreeMap<(SourceId, SourceId, Policy), CheckResult<Vec<Incompatibility>>>,
    /// The schemas that were used last, the latest first. Parsed schemas are too large to keep all.
    recent: [Option<(SourceId, Arc<Schema>)>; 2],
    needed_bytes: usize,
    searched_bytes: usize,
    steps: Steps,
    needed_budget: WorkBudget,
    search_budget: WorkBudget,
}

/// A check was needed while the checks were frozen.
#[derive(Debug)]
pub(crate) struct Unchecked;

/// The index of an interned source. Equal sources have the same one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SourceId(usize);

/// The reason for a parse, which selects the budget that it is charged to.
#[derive(Clone, Copy, Debug)]
pub(super) enum Purpose {
    /// The request fails without it.
    Needed,
    /// The request looks for an equal schema, and gives up when the budget is spent.
    Search,
}

impl Default for Checks {
    fn default() -> Self {
        Self {
            is_frozen: false,
            source_ids: BTreeMap::new(),
            sources: Vec::new(),
            texts: BTreeMap::new(),
            comparisons: BTreeMap::new(),
            recent: [None, None],
            needed_bytes: NEEDED_BYTES_MAX,
            searched_bytes: SEARCHED_BYTES_MAX,
            steps: Steps::new(STEPS_MAX),
            needed_budget: WorkBudget::NEEDED,
            search_budget: WorkBudget::SEARCH,
        }
    }
}

impl Checks {
    /// While the checks are frozen, one that is not cached fails instead of running.
    pub(crate) fn set_frozen(&mut self, is_frozen: bool) {
        self.is_frozen = is_frozen;
    }

    /// Drops the parsed schemas, which are large. The results of the checks stay.
    pub(crate) fn release(&mut self) {
        self.recent = [None, None];
    }

    /// Gives the next answer its own work budgets.
    pub(super) fn reset_work_budgets(&mut self) {
        self.needed_budget = WorkBudget::NEEDED;
        self.search_budget = WorkBudget::SEARCH;
    }

    pub(super) fn work_budget(&mut self, purpose: Purpose) -> &mut WorkBudget {
        match purpose {
            Purpose::Needed => &mut self.needed_budget,
            Purpose::Search => &mut self.search_budget,
        }
    }

    /// Returns the id of a source, which is the key of its cached results.
    pub(super) fn intern(&mut self, source: Source, purpose: Purpose) -> CheckResult<SourceId> {
        self.work_budget(purpose).spend(WorkBudget::LOOKUP + source.bytes())?;
        Ok(*self.source_ids.entry(source).or_insert_with_key(|source| {
            self.sources.push(source.clone());
            SourceId(self.sources.len() - 1)
        }))
    }

    /// Validates a schema, and writes it in a form.
    pub(super) fn text(
        &mut self,
        source_id: SourceId,
        form: Form,
        purpose: Purpose,
    ) -> Result<CheckResult<Arc<str>>, Unchecked> {
        let key = (source_id, form as u8);
        if let Some(known) = self.texts.get(&key) {
            return Ok(known.clone());
        }
        self.require_unfrozen()?;
        let text = self.parse(source_id, purpose).map(|schema| Arc::from(schema.text(form)));
        self.texts.insert(key, text.clone());
        Ok(text)
    }

    /// Returns the reasons why `reader` cannot read the data of `writer`.
    pub(super) fn compare(
        &mut self,
        reader: SourceId,
        writer: SourceId,
        policy: Policy,
    ) -> Result<CheckResult<Vec<Incompatibility>>, Unchecked> {
        let key = (reader, writer, policy);
        if let Some(known) = self.comparisons.get(&key) {
            return Ok(known.clone());
        }
        self.require_unfrozen()?;
        let reasons = self.parse(reader, Purpose::Needed).and_then(|reader| {
            let writer = self.parse(writer, Purpose::Needed)?;
            reader.check_reading(&writer, policy, &mut self.steps)
        });
        self.comparisons.insert(key, reasons.clone());
        Ok(reasons)
    }

    fn require_unfrozen(&self) -> Result<(), Unchecked> {
        if self.is_frozen { Err(Unchecked) } else { Ok(()) }
    }

    fn parse(&mut self, source_id: SourceId, purpose: Purpose) -> CheckResult<Arc<Schema>> {
        let is_wanted = |cached: &Option<(SourceId, _)>| {
            cached.as_ref().is_some_and(|(id, _)| *id == source_id)
        };
        if !is_wanted(&self.recent[0]) {
            self.recent.swap(0, 1);
        }
        if let Some((known, schema)) = &self.recent[0]
            && *known == source_id
        {
            return Ok(schema.clone());
        }
        self.charge_parse(source_id, purpose)?;
        let schema = Arc::new(Schema::parse(&self.sources[source_id.0])?);
        self.recent[0] = Some((source_id, schema.clone()));
        Ok(schema)
    }

    fn charge_parse(&mut self, source_id: SourceId, purpose: Purpose) -> CheckResult<()> {
        let source = &self.sources[source_id.0];
        let cost = source.bytes() + TEXT_OVERHEAD_BYTES * (1 + source.imports.len());
        let budget = match purpose {
            Purpose::Needed => &mut self.needed_bytes,
            Purpose::Search => &mut self.searched_bytes,
        };
        *budget = budget.checked_sub(cost).ok_or_else(|| {
            Invalid::TooLarge(format!(
                "the request would parse more than {NEEDED_BYTES_MAX} bytes of schemas. Delete old \
                 versions, or use a compatibility level that is not transitive"
            ))
        })?;
        Ok(())
    }
}
