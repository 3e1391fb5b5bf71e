//! Maps Kerberos principals to user names.
//!
//! A principal is `ada@REALM` or `kafka/host@REALM`. In a rule, `$0` is its realm, and `$1` and
//! `$2` are its parts:
//!
//! ```text
//! RULE:[n:text](pattern)s/from/to/g/L     for principals with n parts whose text matches; g: replace all; L or U: lower or upper case
//! DEFAULT                                 the first part, if the realm is the broker's own
//! ```

use client::pattern;
use regex::Regex;

/// The rules in `sasl.kerberos.principal.to.local.rules`. The first one that matches is used.
#[derive(Clone, Debug, Default)]
pub struct LocalNames {
    written: Vec<String>,
    rules: Vec<Rule>,
}

impl PartialEq for LocalNames {
    fn eq(&self, other: &Self) -> bool {
        self.written == other.written
    }
}

#[derive(Clone, Debug)]
enum Rule {
    Default,
    Mapping {
        parts: usize,
        text: String,
        filter: Option<Regex>,
        replace: Option<Replace>,
        case: Case,
    },
}

#[derive(Clone, Debug)]
struct Replace {
    from: Regex,
    to: String,
    is_global: bool,
}

#[derive(Clone, Copy, Debug)]
enum Case {
    Kept,
    Lower,
    Upper,
}

const RULE: &str = r"^RULE:\[(\d+):([^\]]*)\](?:\(([^)]*)\))?(?:s/([^/]*)/([^/]*)/(g)?)?/?(L|U)?$";

impl LocalNames {
    /// Parses the rules. An error says what is wrong.
    pub fn parse(rules: &[String]) -> Result<Self, String> {
        let written = rules.to_vec();
        let rules = rules.iter().map(|rule| Rule::parse(rule.trim())).collect::<Result<_, _>>()?;
        Ok(Self { written, rules })
    }

    /// Returns the user name of a principal; `None` if no rule matches.
    pub fn name(&self, principal: &str, own_realm: &str) -> Option<String> {
        let (name, realm) = principal.rsplit_once('@').unwrap_or((principal, own_realm));
        let parts: Vec<&str> = std::iter::once(realm).chain(name.split('/')).collect();
        self.rules.iter().find_map(|rule| rule.apply(&parts, own_realm))
    }
}

impl Rule {
    fn parse(text: &str) -> Result<Self, String> {
        if text == "DEFAULT" {
            return Ok(Self::Default);
        }
        let form = Regex::new(RULE).expect("the pattern is valid");
        let parts = form.captures(text).ok_or_else(|| {
            format!("{text:?} is neither DEFAULT nor RULE:[n:text](pattern)s/from/to/")
        })?;
        let part = |number| parts.get(number).map(|part| part.as_str());
        let invalid = |error: regex::Error| error.to_string();
        let replace = part(4).map(|from| {
            let to = part(5).unwrap_or_default().to_owned();
            pattern::anywhere(from).map(|from| Replace { from, to, is_global: part(6).is_some() })
        });
        Ok(Self::Mapping {
            parts: part(1).and_then(|count| count.parse().ok()).unwrap_or_default(),
            text: part(2).unwrap_or_default().to_owned(),
            filter: part(3).map(pattern::whole).transpose().map_err(invalid)?,
            replace: replace.transpose().map_err(invalid)?,
            case: match part(7) {
                Some("L") => Case::Lower,
                Some(_) => Case::Upper,
                None => Case::Kept,
            },
        })
    }

    /// Applies the rule to `principal`, which holds the realm followed by the parts of the name.
    fn apply(&self, principal: &[&str], own_realm: &str) -> Option<String> {
        let (realm, name) = principal.split_first()?;
        let Self::Mapping { parts, text, filter, replace, case } = self else {
            return (*realm == own_realm).then(|| name.first().map(|first| (*first).to_owned()))?;
        };
        if name.len() != *parts {
            return None;
        }
        let placeholders = principal.iter().enumerate().rev();
        let mapped = placeholders
            .fold(text.clone(), |mapped, (at, part)| mapped.replace(&format!("${at}"), part));
        if filter.as_ref().is_some_and(|filter| !filter.is_match(&mapped)) {
            return None;
        }
        let mapped = match replace {
            Some(Replace { from, to, is_global }) => {
                from.replacen(&mapped, usize::from(!is_global), to.as_str()).into_owned()
            }
            None => mapped,
        };
        Some(match case {
            Case::Kept => mapped,
            Case::Lower => mapped.to_lowercase(),
            Case::Upper => mapped.to_uppercase(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_rule_that_matches_determines_the_name() {
        let rules =
            ["RULE:[2:$1](kafka)s/.*/broker/", "RULE:[1:$1@$0](.*@OTHER)s/@.*//L", "DEFAULT"];
        let names = LocalNames::parse(&rules.map(str::to_owned)).expect("valid rules");
        let table = [
            ("kafka/host@OURS", Some("broker")),
            ("ADA@OTHER", Some("ada")),
            ("ada@OURS", Some("ada")),
            ("ada/admin@OURS", Some("ada")),
            ("ada@THIRD", None),
        ];
        for (principal, name) in table {
            assert_eq!(names.name(principal, "OURS").as_deref(), name, "{principal}");
        }
        for invalid in ["RULE:x", "RULE:[1:$1](.{1000})", "RULE:[1:$1]s/.{1000}//"] {
            assert!(LocalNames::parse(&[invalid.to_owned()]).is_err(), "{invalid}");
        }
    }
}
