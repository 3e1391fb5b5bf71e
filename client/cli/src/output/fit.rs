//! Fitting a table to a terminal: the choice of its columns, and their widths.

/// The spaces between columns.
pub(super) const GAP: usize = 2;

/// An ordinary column is hidden rather than shrinking others below this width.
const SHRINK_LIMIT_FOR_ORDINARY: usize = 30;
/// A minor column is hidden rather than shrinking others below this width.
const SHRINK_LIMIT_FOR_MINOR: usize = 50;

/// The priority of a column, the highest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rank {
    /// The table is useless without it.
    Essential,
    /// One of its cells shows a problem.
    Problem,
    Ordinary,
    Minor,
    /// None of its cells has a value, so it is shown only if the whole table fits.
    Blank,
}

/// The width that a column needs.
#[derive(Clone, Copy, Debug)]
pub(super) struct WidthRequirement {
    pub(super) rank: Rank,
    /// The least width at which it is readable; at most `full`.
    pub(super) least: usize,
    /// The width of its longest cell or its heading.
    pub(super) full: usize,
    /// True if it loses nothing when it is narrow, because its cells wrap.
    pub(super) wraps: bool,
}

/// Returns the width of each column, which is 0 for a hidden one. Returns `None` if the essential
/// columns do not fit into `available_width`.
pub(super) fn widths(
    requirements: &[WidthRequirement],
    available_width: usize,
) -> Option<Vec<usize>> {
    let kept = kept(requirements, available_width)?;
    let mut widths = vec![0; requirements.len()];
    for at in &kept {
        widths[*at] = requirements[*at].least;
    }
    // The narrowest column grows first, and names grow before text that can wrap.
    for _ in total(requirements, &kept, 0)..available_width {
        let too_narrow = kept.iter().filter(|at| widths[**at] < requirements[**at].full);
        let next = too_narrow.min_by_key(|at| {
            (requirements[**at].wraps || widths[**at] >= SHRINK_LIMIT_FOR_MINOR, widths[**at])
        });
        let Some(at) = next else { break };
        widths[*at] += 1;
    }
    Some(widths)
}

/// Admits the columns by rank, and from the left within a rank.
fn kept(requirements: &[WidthRequirement], available_width: usize) -> Option<Vec<usize>> {
    let with_rank = |rank| (0..requirements.len()).filter(move |at| requirements[*at].rank == rank);
    let all = Vec::from_iter(0..requirements.len());
    if total(requirements, &all, usize::MAX) <= available_width {
        return Some(all);
    }
    let mut kept = Vec::from_iter(with_rank(Rank::Essential).chain(with_rank(Rank::Problem)));
    if total(requirements, &kept, 0) > available_width {
        return None;
    }
    for (rank, limit) in
        [(Rank::Ordinary, SHRINK_LIMIT_FOR_ORDINARY), (Rank::Minor, SHRINK_LIMIT_FOR_MINOR)]
    {
        for at in with_rank(rank) {
            kept.push(at);
            if total(requirements, &kept, limit) > available_width {
                kept.pop();
            }
        }
    }
    Some(kept)
}

/// Returns the width of these columns, if each is shrunk to `limit` as far as it can be.
fn total(requirements: &[WidthRequirement], kept: &[usize], limit: usize) -> usize {
    let each =
        kept.iter().map(|at| limit.clamp(requirements[*at].least, requirements[*at].full) + GAP);
    each.sum::<usize>().saturating_sub(GAP)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fixed(rank: Rank, width: usize) -> WidthRequirement {
        WidthRequirement { rank, least: width, full: width, wraps: false }
    }

    #[test]
    fn the_least_important_columns_are_hidden_first() {
        let ranks = [Rank::Essential, Rank::Blank, Rank::Minor, Rank::Ordinary, Rank::Problem];
        let requirements = ranks.map(|rank| fixed(rank, 8));
        assert_eq!(widths(&requirements, 48), Some(vec![8, 8, 8, 8, 8]));
        assert_eq!(widths(&requirements, 47), Some(vec![8, 0, 8, 8, 8]));
        assert_eq!(widths(&requirements, 37), Some(vec![8, 0, 0, 8, 8]));
        assert_eq!(widths(&requirements, 27), Some(vec![8, 0, 0, 0, 8]));
        assert_eq!(widths(&requirements, 17), None);
    }

    #[test]
    fn one_long_name_does_not_push_the_numbers_out() {
        let name = WidthRequirement { full: 249, ..fixed(Rank::Essential, 16) };
        assert_eq!(widths(&[name, fixed(Rank::Ordinary, 10)], 80), Some(vec![68, 10]));
    }
}
