//! A page of the documentation, and the examples in it.

use crate::process::workspace;
use anyhow::{Context, Result, bail};
use std::fs;
use std::path::{Path, PathBuf};

/// The way in which an example is tested.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Handling {
    /// It runs in the clients tier. Holds the words after `run:`.
    Runs(String),
    /// It runs only with the soak tests. Holds the words after `run slow:`.
    RunsSlowly(String),
    /// It needs brokers of its own, so the test of its page runs it. Holds the name after `step:`.
    Step(String),
    /// It is not run, for this reason.
    NotRun(String),
}

/// A fenced block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Example {
    /// The page, and the line on which the block begins.
    pub place: String,
    /// The language after the opening fence.
    pub language: String,
    /// The lines between the fences.
    pub text: String,
    /// The way the example is tested.
    pub handling: Handling,
    /// The strings that its output must contain.
    pub prints: Vec<String>,
}

/// The pages that are checked: `README.md` and everything below `docs/`, as paths relative to the
/// workspace.
pub fn pages() -> Result<Vec<PathBuf>> {
    let mut pages = vec![PathBuf::from("README.md")];
    let mut dirs = vec![PathBuf::from("docs")];
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(workspace().join(&dir)).context("list the documentation")? {
            let path = dir.join(entry?.file_name());
            if workspace().join(&path).is_dir() {
                dirs.push(path);
            } else if path.extension().is_some_and(|extension| extension == "md") {
                pages.push(path);
            }
        }
    }
    pages.sort();
    Ok(pages)
}

/// Reads the examples of a page, in order.
pub fn page(path: &Path) -> Result<Vec<Example>> {
    let text = fs::read_to_string(workspace().join(path))?;
    let mut lines = text.lines().enumerate();
    let mut examples = Vec::new();
    let mut directives = Vec::new();
    while let Some((at, line)) = lines.next() {
        if let Some(language) = line.strip_prefix("```") {
            let inside = lines.by_ref().map(|(_, line)| line).take_while(|line| *line != "```");
            let text: String = inside.map(|line| format!("{line}\n")).collect();
            let place = format!("{}:{}", path.display(), at + 1);
            let (handling, prints) =
                handling(language, &directives).with_context(|| format!("example at {place}"))?;
            let language = language.to_owned();
            examples.push(Example { place, language, text, handling, prints });
            directives.clear();
        } else if let Some(directive) = comment(line) {
            directives.push(directive);
        } else if !line.trim().is_empty() {
            directives.clear();
        }
    }
    Ok(examples)
}

/// Returns the example that a `step:` comment has given this name.
///
/// # Panics
/// If there is none.
pub fn step<'a>(examples: &'a [Example], name: &str) -> &'a Example {
    let wanted = Handling::Step(name.to_owned());
    let found = examples.iter().find(|example| example.handling == wanted);
    found.unwrap_or_else(|| panic!("the page has no step {name}"))
}

fn comment(line: &str) -> Option<&str> {
    line.trim().strip_prefix("<!--")?.strip_suffix("-->").map(str::trim)
}

fn handling(language: &str, directives: &[&str]) -> Result<(Handling, Vec<String>)> {
    let argument_of = |prefix: &str| {
        directives.iter().find_map(|directive| directive.strip_prefix(prefix)).map(str::trim)
    };
    let prints = directives.iter().filter_map(|directive| directive.strip_prefix("prints:"));
    let prints = prints.map(|text| text.trim().to_owned()).collect();
    let handling = if let Some(how) = argument_of("run:") {
        Handling::Runs(how.to_owned())
    } else if let Some(how) = argument_of("run slow:") {
        Handling::RunsSlowly(how.to_owned())
    } else if let Some(name) = argument_of("step:") {
        Handling::Step(name.to_owned())
    } else if let Some(reason) = argument_of("not run:") {
        Handling::NotRun(reason.to_owned())
    } else {
        match language {
            "sh" => Handling::Runs("shell".into()),
            // Formats, diagrams and excerpts of our own sources: nothing to run.
            "" | "text" | "rust" => Handling::NotRun("not an example".into()),
            other => bail!("a comment must say whether this {other} example is run"),
        }
    };
    Ok((handling, prints))
}
