//! Suggestions for misspelled names.

/// The maximum number of suggestions.
const SUGGESTIONS_MAX: usize = 3;

/// The minimum similarity score of two names if one contains the other. Scores range from 0 to 1.
const SUBSTRING_SCORE: f64 = 0.7;

/// Returns the names most similar to `typed`, best first. The result is empty if no name is similar enough.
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
        let (short, long) = (typed.len().min(name.len()), typed.len().max(name.len()));
        // Names of very different lengths cannot be similar enough, so skip the slow computation of their edit distance.
        let edits = (short as f64 >= min * long as f64)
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

/// Formats the names as a question: `did you mean "a" or "b"?`
pub fn question(names: &[&str]) -> Option<String> {
    let quoted: Vec<String> = names.iter().map(|name| format!("\"{name}\"")).collect();
    (!quoted.is_empty()).then(|| format!("did you mean {}?", quoted.join(" or ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typos_are_matched_and_other_words_are_not() {
        let names = ["apache_logs", "nginx_logs", "metrics"];
        let of = |typed| nearest(typed, names.into_iter());
        assert_eq!(of("apach_logs"), ["apache_logs"]);
        assert_eq!(of("APACHE-LOGS"), ["apache_logs"]);
        assert_eq!(of("metric"), ["metrics"]);
        assert!(of("orders").is_empty());
        assert_eq!(question(&["a", "b"]), Some("did you mean \"a\" or \"b\"?".into()));
    }
}
