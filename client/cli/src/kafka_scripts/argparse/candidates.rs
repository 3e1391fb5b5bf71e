//! Suggestions for unknown words.

/// Candidates with this edit distance or more are not suggested.
const DISTANCE_LIMIT: usize = 7;
const SUBSTITUTION: usize = 2;
const ADDITION: usize = 1;
const DELETION: usize = 3;

/// Returns the candidates nearest to `word`. Each of `candidates` is a pair of the text to compare
/// and the text to show.
pub(super) fn nearest<'a>(
    word: &str,
    candidates: impl Iterator<Item = (&'a str, &'a str)>,
) -> Vec<&'a str> {
    let distance = |body: &str| if body.starts_with(word) { 0 } else { distance(word, body) };
    let mut scored: Vec<(usize, &str)> =
        candidates.map(|(body, shown)| (distance(body), shown)).collect();
    scored.sort_unstable();
    let best = scored.first().map_or(DISTANCE_LIMIT, |(distance, _)| *distance);
    scored.retain(|(distance, _)| *distance == best && best < DISTANCE_LIMIT);
    scored.into_iter().map(|(_, shown)| shown).collect()
}

/// Returns the edit distance from `a` to `b`, where swapping two adjacent characters costs nothing.
fn distance(a: &str, b: &str) -> usize {
    let a: Vec<char> = a.chars().collect();
    let b: Vec<char> = b.chars().collect();
    let mut rows: Vec<Vec<usize>> = vec![(0..=b.len()).collect()];
    for i in 1..=a.len() {
        let mut row = vec![i];
        for j in 1..=b.len() {
            let same = a[i - 1] == b[j - 1];
            let mut cost = rows[i - 1][j - 1] + if same { 0 } else { SUBSTITUTION };
            if i >= 2 && j >= 2 && !same && a[i - 2] == b[j - 1] && a[i - 1] == b[j - 2] {
                cost = cost.min(rows[i - 2][j - 2]);
            }
            cost = cost.min(rows[i - 1][j] + DELETION).min(row[j - 1] + ADDITION);
            row.push(cost);
        }
        rows.push(row);
    }
    rows[a.len()][b.len()]
}

#[cfg(test)]
mod tests {
    use super::nearest;

    #[test]
    fn only_similar_candidates_are_suggested() {
        let names = ["info", "format", "random-uuid"];
        let near = |word| nearest(word, names.iter().map(|name| (*name, *name)));
        assert_eq!(near("foo"), ["format", "info"]);
        assert_eq!(near("rand"), ["random-uuid"]);
        assert!(near("wholly-unlike-any").is_empty());
    }
}
