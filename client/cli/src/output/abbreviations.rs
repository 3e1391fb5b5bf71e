//! Abbreviations of long names, which differ whenever the names do.

use std::collections::{BTreeMap, BTreeSet};

use super::width::{char_width, text_width};

/// The number of characters that are kept before the first difference between names.
const CONTEXT: usize = 3;

/// Returns an abbreviation of at most `width` columns for each name that is longer. A name that
/// would look like another has none, and must be shown in full.
pub(super) fn abbreviations<'a>(
    names: &BTreeSet<&'a str>,
    width: usize,
) -> BTreeMap<&'a str, String> {
    let (long, fitting): (Vec<&str>, Vec<&str>) =
        names.iter().partition(|name| text_width(name) > width);
    let mut candidates = Vec::from_iter(fitting.into_iter().map(|name| (name.to_owned(), name)));
    // Names count as alike if they differ only next to the omitted part, where a reader would miss
    // it.
    let ends = long.into_iter().map(|name| (without_middle(name, width * 2 / 3), name));
    for alike in grouped(ends).into_values() {
        match alike[..] {
            [name] => candidates.push((without_middle(name, width), name)),
            _ => candidates.extend(at_difference(&alike, width)),
        }
    }
    let distinct = grouped(candidates).into_iter().filter_map(|(short, alike)| match alike[..] {
        [name] if name != short => Some((name, short)),
        _ => None,
    });
    distinct.collect()
}

fn grouped<'a>(
    pairs: impl IntoIterator<Item = (String, &'a str)>,
) -> BTreeMap<String, Vec<&'a str>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (short, name) in pairs {
        groups.entry(short).or_default().push(name);
    }
    groups
}

/// Abbreviates sorted names to their beginning, and the part from their first difference on.
fn at_difference<'a>(names: &[&'a str], width: usize) -> Vec<(String, &'a str)> {
    let (Some(first), Some(last)) = (names.first(), names.last()) else { return Vec::new() };
    let common = first.char_indices().zip(last.chars()).take_while(|((_, a), b)| a == b);
    let starts = Vec::from_iter(common.map(|((start, _), _)| start));
    let from = starts.iter().rev().nth(CONTEXT - 1).copied().unwrap_or(0);
    let longest = names.iter().map(|name| text_width(&name[from..])).max().unwrap_or(0);
    let beginning = head(&first[..from], width.saturating_sub(longest + 1).max(width / 3));
    let rest = width.saturating_sub(text_width(beginning) + 1);
    let short = |name: &str| format!("{beginning}…{}", without_end(&name[from..], rest));
    Vec::from_iter(names.iter().map(|name| (short(name), *name)))
}

fn without_middle(name: &str, width: usize) -> String {
    format!("{}…{}", head(name, width / 2), tail(name, width.saturating_sub(width / 2 + 1)))
}

fn without_end(name: &str, width: usize) -> String {
    if text_width(name) <= width {
        return name.to_owned();
    }
    format!("{}…", head(name, width.saturating_sub(1)))
}

fn head(text: &str, width: usize) -> &str {
    &text[..bytes_within(text.chars(), width)]
}

fn tail(text: &str, width: usize) -> &str {
    &text[text.len() - bytes_within(text.chars().rev(), width)..]
}

/// Returns the length in bytes of the first characters that fit into `width` columns.
fn bytes_within(chars: impl Iterator<Item = char>, width: usize) -> usize {
    let fitting = chars.scan(width, |left, c| {
        *left = left.checked_sub(char_width(c))?;
        Some(c.len_utf8())
    });
    fitting.sum()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_abbreviation_keeps_the_part_that_differs() {
        let abbreviate = |names: &[&str]| {
            let names = BTreeSet::from_iter(names.iter().copied());
            Vec::from_iter(abbreviations(&names, 16).into_values())
        };
        assert_eq!(abbreviate(&["short", "logs.production.nginx.access"]), ["logs.pro….access"]);
        assert_eq!(
            abbreviate(&["logs.production.eu.nginx.access", "logs.production.us.nginx.access"]),
            ["logs.…on.eu.ngi…", "logs.…on.us.ngi…"]
        );
    }

    proptest! {
        #[test]
        fn different_names_never_look_alike(
            names in prop::collection::btree_set("a{0,12}[ab…日]{0,6}a{0,12}", 0..12),
            width in 8..20_usize,
        ) {
            let names = BTreeSet::from_iter(names.iter().map(String::as_str));
            let short = abbreviations(&names, width);
            prop_assert!(short.values().all(|text| text_width(text) <= width));
            let shown = names.iter().map(|name| short.get(name).map_or(*name, String::as_str));
            prop_assert_eq!(BTreeSet::from_iter(shown).len(), names.len());
        }
    }
}
