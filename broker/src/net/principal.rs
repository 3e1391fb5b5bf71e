//! The principals of clients that authenticate with a certificate.
//!
//! It is the subject of the certificate (RFC 4514: `CN=ada,O=ours`), or the result of `ssl.principal.mapping.rules` (KIP-371):
//!
//! ```text
//! RULE:^CN=(.*?),.*$/$1/L,DEFAULT      pattern / replacement / L or U for lower or upper case; DEFAULT keeps the name
//! ```

use std::sync::Arc;

use regex::Regex;
use x509_cert::Certificate;
use x509_cert::der::Decode;

/// The rules for names. The first rule that matches a whole name applies. If none does, the name is unchanged.
#[derive(Debug, Default)]
pub(crate) struct Rules(Vec<Rule>);

#[derive(Debug)]
enum Rule {
    Default,
    Replace { pattern: Regex, with: String, letters: Case },
}

#[derive(Clone, Copy, Debug)]
enum Case {
    Kept,
    Small,
    Capital,
}

impl Rules {
    /// Parses the rules, or returns an error message.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let (mut rules, mut rest) = (Vec::new(), text.trim());
        while !rest.is_empty() {
            // A pattern may contain commas: a rule ends where the next one begins.
            let ends = [",RULE:", ",DEFAULT"].iter().filter_map(|next| rest.find(next)).min();
            let (rule, others) = rest.split_at(ends.unwrap_or(rest.len()));
            rules.push(Rule::parse(rule)?);
            rest = others.strip_prefix(',').unwrap_or_default();
        }
        Ok(Self(rules))
    }

    fn name(&self, name: &str) -> String {
        self.0.iter().find_map(|rule| rule.apply(name)).unwrap_or_else(|| name.to_owned())
    }

    /// Returns the principal of a certificate, or `None` if it cannot be read.
    pub(crate) fn principal(&self, certificate: &[u8]) -> Option<Arc<str>> {
        let certificate = Certificate::from_der(certificate).ok()?;
        let name = certificate.tbs_certificate().subject().to_string();
        Some(format!("User:{}", self.name(&name)).into())
    }
}

impl Rule {
    fn parse(text: &str) -> Result<Self, String> {
        if text.trim() == "DEFAULT" {
            return Ok(Self::Default);
        }
        let wrong = || {
            format!(
                "invalid rule {text:?}: must be DEFAULT or RULE:pattern/replacement/, with an optional L or U"
            )
        };
        let parts = text.trim().strip_prefix("RULE:").ok_or_else(wrong)?;
        let [pattern, with, letters] = &split(parts)[..] else { return Err(wrong()) };
        let letters = match letters.as_str() {
            "" => Case::Kept,
            "L" => Case::Small,
            "U" => Case::Capital,
            _ => return Err(wrong()),
        };
        let pattern = client::pattern::whole(pattern).map_err(|error| error.to_string())?;
        // In Java, the number of a group ends at its first digit.
        let digit = Regex::new(r"\$(\d)").expect("a valid pattern");
        let with = digit.replace_all(with, "$${${1}}").into_owned();
        Ok(Self::Replace { pattern, with, letters })
    }

    fn apply(&self, name: &str) -> Option<String> {
        let Self::Replace { pattern, with, letters } = self else { return Some(name.to_owned()) };
        let found = pattern.captures(name)?;
        let mut made = String::new();
        found.expand(with, &mut made);
        Some(match letters {
            Case::Kept => made,
            Case::Small => made.to_lowercase(),
            Case::Capital => made.to_uppercase(),
        })
    }
}

/// Splits the text at slashes that do not follow a backslash.
fn split(text: &str) -> Vec<String> {
    let mut parts = vec![String::new()];
    let mut letters = text.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '/' => parts.push(String::new()),
            '\\' if letters.peek() == Some(&'/') => {}
            _ => parts.last_mut().expect("there is one").push(letter),
        }
        if letter == '\\' && letters.peek() == Some(&'/') {
            parts.last_mut().expect("there is one").extend(letters.next());
        }
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The examples of KIP-371.
    #[test]
    fn names_are_mapped_by_the_rules() {
        let rules = "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L,RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L,DEFAULT";
        let rules = Rules::parse(rules).expect("valid rules");
        let table = [
            (
                "CN=serviceuser,OU=ServiceUsers,O=Unknown,L=Unknown,ST=Unknown,C=Unknown",
                "serviceuser",
            ),
            ("CN=adminUser,OU=Admin,O=Unknown,L=Unknown,ST=Unknown,C=Unknown", "adminuser@admin"),
            ("O=x,CN=Ada", "ada"),
            ("OU=x,O=y", "OU=x,O=y"),
        ];
        for (name, expected) in table {
            assert_eq!(rules.name(name), expected);
        }
        assert_eq!(Rules::parse("").expect("an empty list").name("CN=a"), "CN=a");
        assert_eq!(Rules::parse(r"RULE:CN=(.)\/(.)/$2x/").expect("right").name("CN=a/b"), "bx");
        for wrong in ["RULE:a", "RULE:a/b/x", "RULE:(/b/", "a"] {
            assert!(Rules::parse(wrong).is_err(), "{wrong}");
        }
    }
}
