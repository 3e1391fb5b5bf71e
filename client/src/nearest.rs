//! Suggestions for misspelled names.

/// The maximum number of suggestions.
const SUGGESTIONS_MAX: usize = 3;

/// The minimum similarity score of two names if one contains the other. Scores range from 0 to 1.
const SUBSTRING_SCORE: f64 = 0.7;

/// Returns the names most similar to `typed`, best first. The result is empty if no name is similar
/// enough.
pub fn nearest<'a>(typed: &str, names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    nearest_with(0.6, typed, names)
}

/// Like [`nearest`], with the minimum similarity that a suggestion must have.
pub fn nearest_with<'a>(
    min: f64,
    typed: &str,
    names: impl Iterator<Item = &'a str>,
) -> Vec<&'a str> {
    let typed = typed.to_ascii_lowercase();
    let score = |name: &str| {
        let short = typed.len().min(name.len());
        let long = typed.len().max(name.len());
        // The edit distance is slow, and the controller may look up thousands of names for one
        // request. Skip it for names whose lengths or letters are too different. The slack of one
        // edit leaves the close cases to the exact comparison.
        let may_be_similar = short as f64 >= min * long as f64
            && edits_at_least(&typed, name) as f64 <= (1.0 - min) * long as f64 + 1.0;
        let edits = may_be_similar
            .then(|| strsim::normalized_damerau_levenshtein(&typed, &name.to_ascii_lowercase()));
        let is_part = min <= SUBSTRING_SCORE && {
            let name = name.to_ascii_lowercase();
            name.contains(&typed) || typed.contains(&name)
        };
        edits.unwrap_or(0.0).max(if is_part { SUBSTRING_SCORE } else { 0.0 })
    };
    let mut ranked: Vec<(f64, &str)> = names.map(|name| (score(name), name)).collect();
    ranked.retain(|(score, _)| *score >= min);
    ranked.sort_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(b.1)));
    ranked.into_iter().take(SUGGESTIONS_MAX).map(|(_, name)| name).collect()
}

/// Returns a lower bound on the edit distance, ignoring case: an edit adds at most one letter, and
/// removes at most one.
fn edits_at_least(one: &str, other: &str) -> usize {
    let mut surplus = [0_isize; 128];
    for (text, step) in [(one, 1), (other, -1)] {
        for letter in text.chars() {
            surplus[letter.to_ascii_lowercase() as usize % 128] += step;
        }
    }
    let missing = |sign: isize| {
        surplus.iter().map(|difference| (sign * difference).max(0).unsigned_abs()).sum::<usize>()
    };
    missing(1).max(missing(-1))
}

/// Formats the names as a question: `did you mean "a" or "b"?`
pub fn question(names: &[&str]) -> Option<String> {
    let quoted: Vec<String> = names.iter().map(|name| format!("\"{name}\"")).collect();
    (!quoted.is_empty()).then(|| format!("did you mean {}?", quoted.join(" or ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lower_bound_never_exceeds_the_edit_distance() {
        let names =
            ["", "retention.ms", "retnetion.ms", "retention.bytes", "segment.ms", "ünï", "zzz"];
        for one in names {
            for other in names {
                assert!(edits_at_least(one, other) <= strsim::damerau_levenshtein(one, other));
            }
        }
        assert_eq!(edits_at_least("retention.ms", "zzzzzzzzzzzz"), 12);
    }

    #[test]
    fn typos_are_matched_and_other_words_are_not() {
        let names = ["apache_logs", "nginx_logs", "metrics"];
        let nearest_to = |typed| nearest(typed, names.into_iter());
        assert_eq!(nearest_to("apach_logs"), ["apache_logs"]);
        assert_eq!(nearest_to("APACHE-LOGS"), ["apache_logs"]);
        assert_eq!(nearest_to("metric"), ["metrics"]);
        assert!(nearest_to("orders").is_empty());
        assert_eq!(question(&["a", "b"]), Some("did you mean \"a\" or \"b\"?".into()));
    }
}
