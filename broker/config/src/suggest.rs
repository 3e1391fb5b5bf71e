//! Suggests known names similar to an unknown one.

/// The similarity, from 0 to 1, above which a key is suggested. It is high because many keys have
/// most of their words in common.
const SIMILARITY_MIN: f64 = 0.72;

/// Returns a sentence that suggests the most similar names, or says that there are none.
pub(crate) fn suggestion<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> String {
    let nearest = client::nearest::nearest_with(SIMILARITY_MIN, name, known);
    if nearest.is_empty() {
        "There is no key with a similar name".into()
    } else {
        format!("Did you mean {}?", nearest.join(" or "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typo_finds_the_key() {
        let known = ["log.dirs", "log.dir", "num.partitions", "retention.ms"];
        let suggestion = |name| suggestion(name, known.into_iter());
        assert_eq!(suggestion("num.partition"), "Did you mean num.partitions?");
        assert_eq!(suggestion("retnetion.ms"), "Did you mean retention.ms?");
        assert_eq!(suggestion("Log.Dirs"), "Did you mean log.dirs or log.dir?");
        assert_eq!(suggestion("quite.another.thing"), "There is no key with a similar name");
    }
}
