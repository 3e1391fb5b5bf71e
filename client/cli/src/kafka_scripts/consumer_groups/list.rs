//! `kafka-consumer-groups --list`.

use client::admin::ListedGroup;

use super::Invocation;
use super::options::{STATE, TYPE};
use crate::kafka_scripts::table::Width;
use crate::kafka_scripts::{JavaException, Output, Stop};

/// The possible states of a consumer group.
const STATES: &[&str] = &[
    "PreparingRebalance",
    "CompletingRebalance",
    "Stable",
    "Dead",
    "Empty",
    "Assigning",
    "Reconciling",
];
/// The possible types.
const TYPES: &[&str] = &["Classic", "Consumer"];

impl Invocation<'_> {
    /// Prints the names of the groups, or a table with their types and states.
    pub(super) async fn list(&self, output: &mut Output) -> Result<(), Stop> {
        if self.parsed.count(&[TYPE, STATE]) == 0 {
            let groups = self.consumer_groups(output).await;
            let groups = groups.map_err(|exception| exception.in_execution().in_runtime())?;
            for group in groups.iter() {
                output.line(&group.group);
            }
            return Ok(());
        }
        let types = choice(self.parsed.value(TYPE)?, TYPES, "types")?;
        let states = choice(self.parsed.value(STATE)?, STATES, "state")?;
        let mut groups = self.consumer_groups(output).await.map_err(JavaException::in_execution)?;
        let is_selected = |wanted: &[&str], has: &str| wanted.is_empty() || wanted.contains(&has);
        groups.retain(|group| {
            is_selected(&types, type_of(group)) && is_selected(&states, state_of(group))
        });
        self.table(&groups, output);
        Ok(())
    }

    /// Prints the names of share or streams groups, or a table with their states, which are among
    /// `valid`.
    pub(super) async fn list_in_states(
        &self,
        valid: &'static [&'static str],
        output: &mut Output,
    ) -> Result<(), Stop> {
        if !self.parsed.has(STATE) {
            return self.list(output).await;
        }
        let states = choice(self.parsed.value(STATE)?, valid, "state")?;
        let groups = self.consumer_groups(output).await.map_err(JavaException::in_execution)?;
        let rows =
            groups.into_iter().map(|group| vec![group.group, group.state.unwrap_or_default()]);
        let rows =
            rows.filter(|row| states.is_empty() || states.contains(&row[1].as_str())).collect();
        let layout = [("GROUP", Width::AtLeast(15)), ("STATE", Width::Fixed(0))];
        output.line(self.table_lines(&layout, &[], rows).join("\n"));
        Ok(())
    }

    fn table(&self, groups: &[ListedGroup], output: &mut Output) {
        let widest = groups.iter().map(|group| group.group.len()).max().unwrap_or(0).max(15) + 10;
        let with_type = self.parsed.has(TYPE);
        let with_state = self.parsed.has(STATE);
        let line = |group: &str, of_type: &str, state: &str| {
            let mut line = format!("{group:widest$}");
            for (_, word) in
                [(with_type, of_type), (with_state, state)].iter().filter(|(with, _)| *with)
            {
                line.push_str(&format!(" {word:20}"));
            }
            line
        };
        output.line(line("GROUP", "TYPE", "STATE"));
        for group in groups {
            output.line(line(&group.group, type_of(group), state_of(group)));
        }
    }
}

fn type_of(group: &ListedGroup) -> &'static str {
    let of_type = group.group_type.as_deref().unwrap_or_default();
    TYPES.iter().find(|known| known.eq_ignore_ascii_case(of_type)).unwrap_or(&"Unknown")
}

fn state_of(group: &ListedGroup) -> &'static str {
    let state = group.state.as_deref().unwrap_or_default();
    STATES.iter().find(|known| known.eq_ignore_ascii_case(state)).unwrap_or(&"Unknown")
}

/// Parses a list of words, ignoring case. Each must be one of `valid`.
fn choice(
    list: Option<String>,
    valid: &'static [&'static str],
    what: &str,
) -> Result<Vec<&'static str>, JavaException> {
    let Some(list) = list.filter(|list| !list.is_empty()) else { return Ok(Vec::new()) };
    let known =
        |word: &str| valid.iter().find(|known| known.eq_ignore_ascii_case(word.trim())).copied();
    let chosen: Option<Vec<&str>> = list.split(',').map(known).collect();
    chosen.ok_or_else(|| {
        let all = if what == "state" { "states" } else { what };
        let valid = valid.join(", ");
        JavaException::illegal_argument(format!(
            "Invalid {what} list '{list}'. Valid {all} are: {valid}"
        ))
    })
}
