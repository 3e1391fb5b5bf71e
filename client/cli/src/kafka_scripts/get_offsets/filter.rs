//! Selecting topics and partitions.

use std::ops::Range;

use regex::Regex;

use super::options::{PARTITIONS, RULE, TOPIC, TOPIC_PARTITIONS};
use crate::kafka_scripts::java::parse_int;
use crate::kafka_scripts::topics::include_list;
use crate::kafka_scripts::{JavaException, Parsed};

/// A list of rules. A partition must match at least one.
#[derive(Debug)]
pub(super) struct Filter(Vec<Rule>);

#[derive(Debug)]
struct Rule {
    topic: Regex,
    partitions: Partitions,
}

#[derive(Debug)]
enum Partitions {
    All,
    Among(Vec<i32>),
    Within(Range<i32>),
}

impl Filter {
    /// Reads the rules from `--topic-partitions`, or from `--topic` and `--partitions`.
    pub(super) fn of(parsed: &Parsed) -> Result<Self, JavaException> {
        if let Some(rules) = parsed.value(TOPIC_PARTITIONS)? {
            let rules =
                rules.trim_end_matches(',').split(',').map(rule).collect::<Result<_, _>>()?;
            return Ok(Self(rules));
        }
        let topic = include_list(parsed.value(TOPIC)?.as_deref().unwrap_or(".*"))?;
        let partitions = match parsed.value(PARTITIONS)?.filter(|list| !list.is_empty()) {
            None => Partitions::All,
            Some(list) => Partitions::Among(numbers(&list)?),
        };
        Ok(Self(vec![Rule { topic, partitions }]))
    }

    /// Returns whether any partition of this topic can match.
    pub(super) fn matches_topic(&self, topic: &str) -> bool {
        self.0.iter().any(|rule| rule.topic.is_match(topic))
    }

    /// Returns whether this partition matches.
    pub(super) fn matches(&self, topic: &str, partition: i32) -> bool {
        self.0.iter().any(|rule| rule.topic.is_match(topic) && rule.partitions.includes(partition))
    }
}

impl Partitions {
    fn includes(&self, partition: i32) -> bool {
        match self {
            Self::All => true,
            Self::Among(numbers) => numbers.contains(&partition),
            Self::Within(range) => range.contains(&partition),
        }
    }
}

fn numbers(list: &str) -> Result<Vec<i32>, JavaException> {
    let invalid = || {
        let expected = "--partitions expects a comma separated list of numeric partition ids";
        JavaException::terse(format!("{expected}, but received: {list}"))
    };
    list.split(',').map(|text| text.parse().map_err(|_| invalid())).collect()
}

fn rule(text: &str) -> Result<Rule, JavaException> {
    let pattern = Regex::new(RULE).expect("the pattern is a regular expression");
    let Some(groups) = pattern.captures(text) else {
        let exception = JavaException::terse(format!("Invalid rule specification: {text}"));
        return Err(exception.in_runtime());
    };
    let group =
        |at: usize| groups.get(at).map(|found| found.as_str()).filter(|text| !text.is_empty());
    let topic = include_list(group(1).unwrap_or(".*"))?;
    let partitions = match group(2) {
        Some(text) => Partitions::Among(vec![parse_int(text)?]),
        None => {
            let low = group(3).map_or(Ok(0), parse_int)?;
            let high = group(4).map_or(Ok(i32::MAX), parse_int)?;
            Partitions::Within(low..high)
        }
    };
    Ok(Rule { topic, partitions })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_are_patterns_of_topics_and_ranges_of_partitions() {
        let matches = |text: &str, topic: &str, partition: i32| {
            let rule = rule(text).expect("a rule");
            rule.topic.is_match(topic) && rule.partitions.includes(partition)
        };
        assert!(matches("a.*", "abc", 7) && !matches("a", "abc", 7));
        assert!(matches(":3", "x", 3) && !matches(":3", "x", 4));
        assert!(matches("x:1-3", "x", 2) && !matches("x:1-3", "x", 3));
        assert!(matches("x:5-", "x", 9) && !matches("x:-3", "x", 3));
        assert!(rule("a:b").is_err());
    }
}
