//! The preconditions of the commands that create a link or change its state.

use std::fmt;

use protocol::link::{LinkAction, LinkCheck, LinkState};

use self::Rule::{Force, Must, Skip};

/// The maximum number of items that one message names.
const NAMED_MAX: usize = 10;

/// A condition on both clusters. [`PRECONDITIONS`] describes each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the table has the text of each variant")]
pub enum Check {
    Clusters,
    Switched,
    Access,
    Topics,
    Settings,
    Logs,
    Lag,
    Producers,
    Members,
    Groups,
    TransactionalIds,
    Transactions,
    Replicas,
}

/// The effect of a condition that does not hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    /// The command is refused.
    Must,
    /// The command is refused without `--force`, and lists the loss with it.
    Force,
    /// The command does not depend on the condition.
    Skip,
}

/// The conditions, in the order in which they are reported, with the rule for each command.
#[rustfmt::skip]
const PRECONDITIONS: [(Check, [Rule; 3], &str); 13] = [
    //                         create switch finish
    (Check::Clusters,         [Must,  Must,  Force], "both clusters respond"),
    (Check::Switched,         [Skip,  Skip,  Force], "the link is switched"),
    (Check::Access,           [Must,  Must,  Skip ], "no user gains access through the link"),
    (Check::Topics,           [Skip,  Must,  Force], "both clusters have the same topics"),
    (Check::Settings,         [Skip,  Must,  Skip ], "settings and ACLs are the same"),
    (Check::Logs,             [Skip,  Must,  Force], "both clusters have the same records"),
    (Check::Lag,              [Skip,  Must,  Skip ], "the copy has caught up"),
    (Check::Producers,        [Skip,  Must,  Skip ], "no producer writes to the source"),
    (Check::Members,          [Skip,  Must,  Force], "no group member is connected to the source"),
    (Check::Groups,           [Skip,  Must,  Force], "every group keeps its offsets"),
    (Check::TransactionalIds, [Skip,  Must,  Skip ], "no two producers share an id"),
    (Check::Transactions,     [Skip,  Must,  Force], "no transaction is left open"),
    (Check::Replicas,         [Skip,  Must,  Skip ], "enough replicas are in sync, and disks have space"),
];

/// A command that has preconditions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    /// Creates a link, or updates its definition.
    Define,
    /// Changes the state of a link.
    Change(LinkAction),
}

/// A condition that does not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedPrecondition {
    /// The condition.
    pub check: Check,
    problem: String,
    /// The partitions, groups or other items that have the problem.
    items: Vec<String>,
    remedy: &'static str,
}

impl Command {
    /// Returns whether the command depends on a condition.
    pub fn needs(self, check: Check) -> bool {
        PRECONDITIONS.iter().any(|(one, rules, _)| *one == check && self.rule(rules) != Skip)
    }

    /// Returns the result of each precondition. The command may proceed if all of them have passed.
    pub fn evaluate(
        self,
        is_forced: bool,
        failed_preconditions: &[FailedPrecondition],
    ) -> Vec<LinkCheck> {
        // If a cluster does not respond, the other conditions are unknown.
        let is_complete =
            failed_preconditions.iter().all(|precondition| precondition.check != Check::Clusters);
        let mut checks = Vec::new();
        for (check, rules, condition) in &PRECONDITIONS {
            let result = |passed, is_forced, text| LinkCheck {
                check: (*condition).to_owned(),
                passed,
                is_forced,
                text,
            };
            let found: Vec<_> = failed_preconditions
                .iter()
                .filter(|precondition| precondition.check == *check)
                .collect();
            match self.rule(rules) {
                Skip => {}
                _ if found.is_empty() => {
                    if is_complete {
                        checks.push(result(true, false, String::new()));
                    }
                }
                Force if is_forced => {
                    let losses = found.into_iter().flat_map(FailedPrecondition::in_full);
                    checks.extend(losses.map(|loss| result(true, true, loss)));
                }
                Force | Must => {
                    checks.extend(
                        found.iter().map(|failed| result(false, false, failed.to_string())),
                    );
                }
            }
        }
        checks
    }

    fn rule(self, [define, switch, finish]: &[Rule; 3]) -> Rule {
        match self {
            Self::Define => *define,
            Self::Change(LinkAction::Switch) => *switch,
            Self::Change(LinkAction::Finish) => *finish,
        }
    }
}

impl FailedPrecondition {
    /// Returns a failed precondition without items. `problem` is a clause in lower case, and
    /// `remedy` a sentence.
    pub fn new(check: Check, problem: impl Into<String>, remedy: &'static str) -> Self {
        Self { check, problem: problem.into(), items: Vec::new(), remedy }
    }

    /// Returns a failed precondition that names these items, or `None` if there are none.
    pub fn of(
        check: Check,
        problem: &str,
        items: impl IntoIterator<Item = String>,
        remedy: &'static str,
    ) -> Option<Self> {
        let items = Vec::from_iter(items);
        (!items.is_empty()).then(|| Self { items, ..Self::new(check, problem, remedy) })
    }

    /// Returns the failed precondition as a problem of a link in this state, with the actions that
    /// it prevents. Returns `None` if it prevents none.
    pub fn as_problem(&self, state: LinkState) -> Option<String> {
        let actions = state.actions().iter().copied();
        let prevented = actions.filter(|action| Command::Change(*action).needs(self.check));
        let prevented = list(prevented.map(|action| action.to_string()))?;
        Some(format!("{self} This prevents: {prevented}."))
    }

    /// Returns the problem with all of its items, in as many messages as they need.
    fn in_full(&self) -> Vec<String> {
        let parts = self.items.chunks(NAMED_MAX);
        if self.items.is_empty() {
            vec![self.problem.clone()]
        } else {
            parts.map(|some| format!("{}: {}", self.problem, some.join(", "))).collect()
        }
    }
}

impl fmt::Display for FailedPrecondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.problem)?;
        if let Some(items) = list(self.items.iter().cloned()) {
            write!(f, ": {items}")?;
        }
        if self.remedy.is_empty() { Ok(()) } else { write!(f, ". {}", self.remedy) }
    }
}

/// Returns the first few items and the number of the others, or `None` if there are no items.
pub fn list(mut items: impl Iterator<Item = String>) -> Option<String> {
    let named = items.by_ref().take(NAMED_MAX).collect::<Vec<_>>();
    match items.count() {
        0 => (!named.is_empty()).then(|| named.join(", ")),
        more => Some(format!("{} and {more} more", named.join(", "))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn results(action: LinkAction, is_forced: bool, check: Check) -> Vec<(bool, String)> {
        let failed_precondition = FailedPrecondition::of(
            check,
            "lost",
            (0..12).map(|number| number.to_string()),
            "Wait.",
        );
        let checks = Command::Change(action).evaluate(is_forced, failed_precondition.as_slice());
        checks
            .into_iter()
            .filter(|check| !check.text.is_empty())
            .map(|check| (check.passed, check.text))
            .collect()
    }

    #[test]
    fn force_lists_every_item_of_a_loss() {
        let first = "lost: 0, 1, 2, 3, 4, 5, 6, 7, 8, 9";
        let refused = [(false, format!("{first} and 2 more. Wait."))];
        assert_eq!(results(LinkAction::Finish, false, Check::Logs), refused);
        let listed = [(true, first.to_owned()), (true, "lost: 10, 11".to_owned())];
        assert_eq!(results(LinkAction::Finish, true, Check::Logs), listed);
    }

    #[test]
    fn force_overrides_nothing_in_a_switch() {
        let action = LinkAction::Switch;
        for (check, ..) in PRECONDITIONS {
            assert_eq!(results(action, true, check), results(action, false, check));
        }
    }
}
