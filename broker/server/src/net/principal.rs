//! The principals of clients that authenticate with a certificate.
//!
//! A principal is the subject of the certificate, such as `CN=ada,O=ours`. Access control lists
//! compare it as text, so it is written exactly as Java's `X500Principal` writes it (RFC 2253).
//! `ssl.principal.mapping.rules` can then change it (KIP-371):
//!
//! ```text
//! RULE:^CN=(.*?),.*$/$1/L,DEFAULT
//! ```
//!
//! A rule has a pattern, a replacement, and optionally `L` or `U` for lower or upper case.
//! `DEFAULT` keeps the name.

use std::sync::Arc;

use regex::{Captures, Regex};
use x509_cert::Certificate;
use x509_cert::attr::AttributeTypeAndValue;
use x509_cert::der::asn1::Any;
use x509_cert::der::{Decode, Encode, Tag, Tagged};
use x509_cert::name::{Name, RelativeDistinguishedName};

/// The attribute types that RFC 2253 has keywords for. All others are written as numbers, with
/// their values in hexadecimal.
const KEYWORDS: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];

/// Matches the first rule of a list, with the comma after it. A rule may be empty, and a pattern
/// may contain commas.
const RULE: &str = r"^\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))?\s*(?:,|$)";

/// The rules that map subject names to principals. The first rule that matches a whole name
/// applies. If none does, the client is rejected.
#[derive(Debug, Default)]
pub(crate) struct Rules(Vec<Rule>);

#[derive(Debug)]
enum Rule {
    Default,
    Replace { pattern: Regex, with: String, case: Case },
}

#[derive(Clone, Copy, Debug)]
enum Case {
    Kept,
    Lower,
    Upper,
}

impl Rules {
    /// Parses the rules, or returns an error message.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let syntax = Regex::new(RULE).expect("a valid pattern");
        let mut rules = Vec::new();
        let mut rest = text;
        while !rest.is_empty() {
            let rule = syntax.captures(rest).ok_or_else(|| {
                format!(
                    "invalid rule at {rest:?}: must be DEFAULT or RULE:pattern/replacement/, with an optional L or U"
                )
            })?;
            if rule.get(1).is_some() {
                rules.push(Rule::Default);
            } else if rule.get(2).is_some() {
                rules.push(Rule::replace(&rule[2], &rule[3], &rule[4])?);
            }
            rest = &rest[rule[0].len()..];
        }
        Ok(Self(rules))
    }

    fn name(&self, name: &str) -> Option<String> {
        self.0.iter().find_map(|rule| rule.apply(name))
    }

    /// Returns the principal of a certificate, or the reason why it has none.
    pub(crate) fn principal(&self, certificate: &[u8]) -> Result<Arc<str>, rustls::Error> {
        let certificate = Certificate::from_der(certificate)
            .map_err(|_| rustls::CertificateError::BadEncoding)?;
        let subject = distinguished_name(certificate.tbs_certificate().subject());
        let name = self.name(&subject).ok_or_else(|| {
            rustls::Error::General(format!(
                "no rule of ssl.principal.mapping.rules matches {subject:?}; add one, or DEFAULT"
            ))
        })?;
        Ok(format!("User:{name}").into())
    }
}

impl Rule {
    fn replace(pattern: &str, with: &str, case: &str) -> Result<Self, String> {
        let case = match case {
            "L" => Case::Lower,
            "U" => Case::Upper,
            _ => Case::Kept,
        };
        let pattern = client::pattern::whole(pattern).map_err(|error| error.to_string())?;
        Ok(Self::Replace { with: replacement(with, pattern.captures_len()), pattern, case })
    }

    fn apply(&self, name: &str) -> Option<String> {
        let Self::Replace { pattern, with, case } = self else { return Some(name.to_owned()) };
        let found = pattern.captures(name)?;
        let mut mapped = String::new();
        found.expand(with, &mut mapped);
        Some(match case {
            Case::Kept => mapped,
            Case::Lower => mapped.to_lowercase(),
            Case::Upper => mapped.to_uppercase(),
        })
    }
}

/// Translates a replacement from Java's syntax, in which a backslash escapes the next character,
/// and `$` is followed by a group number: the longest run of digits that is a valid index below
/// `groups`. Kafka treats a reference to a missing group as literal text.
fn replacement(java: &str, groups: usize) -> String {
    let special = Regex::new(r"\\(.)|\$([0-9]+)").expect("a valid pattern");
    let translate = |found: &Captures<'_>| {
        let Some(digits) = found.get(2).map(|digits| digits.as_str()) else {
            return found[1].replace('$', "$$");
        };
        let is_group = |end: &usize| digits[..*end].parse().is_ok_and(|n: usize| n < groups);
        match (1..=digits.len()).rfind(is_group) {
            Some(end) => format!("${{{}}}{}", &digits[..end], &digits[end..]),
            None => format!("$${digits}"),
        }
    };
    special.replace_all(java, translate).into_owned()
}

fn distinguished_name(name: &Name) -> String {
    let part =
        |part: &RelativeDistinguishedName| part.iter().map(attribute).collect::<Vec<_>>().join("+");
    let mut parts: Vec<String> = name.iter_rdn().map(part).collect();
    parts.reverse();
    parts.join(",")
}

fn attribute(AttributeTypeAndValue { oid, value }: &AttributeTypeAndValue) -> String {
    let oid = oid.to_string();
    let keyword = KEYWORDS.iter().find(|(known, _)| *known == oid).map(|(_, keyword)| *keyword);
    if let Some((keyword, text)) = keyword.zip(text(value)) {
        return format!("{keyword}={}", escaped(&text));
    }
    let der = value.to_der().expect("a decoded value can be encoded");
    let hex: String = der.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{}=#{hex}", keyword.unwrap_or(&oid))
}

/// Decodes a value, if Java regards its type as text.
fn text(value: &Any) -> Option<String> {
    let bytes = value.value();
    Some(match value.tag() {
        Tag::Utf8String => String::from_utf8_lossy(bytes).into_owned(),
        Tag::PrintableString | Tag::TeletexString | Tag::Ia5String | Tag::GeneralString => {
            bytes.iter().copied().map(char::from).collect()
        }
        Tag::BmpString => {
            let units = bytes.as_chunks().0.iter().copied().map(u16::from_be_bytes);
            String::from_utf16_lossy(&units.collect::<Vec<_>>())
        }
        _ => return None,
    })
}

fn escaped(text: &str) -> String {
    const BLANKS: [char; 2] = [' ', '\r'];
    let inner =
        text.len() - text.trim_start_matches(BLANKS).len()..text.trim_end_matches(BLANKS).len();
    let escape = |(at, character): (usize, char)| match character {
        '\0' => r"\00".to_owned(),
        _ if ",=+<>#;\"\\".contains(character) || !inner.contains(&at) => format!("\\{character}"),
        _ => character.to_string(),
    };
    text.char_indices().map(escape).collect()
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
            assert_eq!(rules.name(name).as_deref(), Some(expected));
        }
        assert_eq!(Rules::parse("").expect("an empty list").name("CN=a"), None);
        assert_eq!(
            Rules::parse(r"RULE:CN=(.)\/(.)/$2x/").expect("valid").name("CN=a/b").as_deref(),
            Some("bx")
        );
        for invalid in ["RULE:a", "RULE:a/b/x", "RULE:(/b/", "a", "DEFAULT DEFAULT"] {
            assert!(Rules::parse(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn rules_have_kafkas_syntax() {
        for (rules, expected) in [
            (" RULE:x/y/ ,\n  RULE:CN=(.*),O=.*/$1/U , DEFAULT ", "ADA"),
            (",,RULE:CN=(.*),O=.*/$1/,", "ada"),
            ("RULE:CN=(.*),(?:O=x|,DEFAULT|,RULE:)/$1/", "ada"),
            (r"RULE:CN=(.*),.*/\$1\/$12$4/", "$1/ada2$4"),
        ] {
            let name = Rules::parse(rules).expect(rules).name("CN=ada,O=x");
            assert_eq!(name.as_deref(), Some(expected), "{rules}");
        }
    }

    /// The expected names are the output of `new X500Principal(name).getName()` in Java 25.
    #[test]
    fn subjects_are_written_as_in_java() {
        for (name, expected) in [
            ("CN=a,OU=b,O=c,L=d,ST=e,C=DE", "CN=a,OU=b,O=c,L=d,ST=e,C=DE"),
            ("UID=a,STREET=b,DC=c", "UID=a,STREET=b,DC=c"),
            ("EMAIL=a@b,SERIALNUMBER=7", "1.2.840.113549.1.9.1=#1603614062,2.5.4.5=#130137"),
            ("2.5.4.12=#0c0161,CN=a+OU=b", "2.5.4.12=#0c0161,CN=a+OU=b"),
            ("CN=#0c0a613d232c2b3c3e3b225c", r#"CN=a\=\#\,\+\<\>\;\"\\"#),
            ("CN=#0c08202061092000200d", "CN=\\ \\ a\t \\00\\ \\\r"),
            ("CN=#0c02c3a4,O=#1e0200e4,L=#1401e4", "CN=ä,O=ä,L=ä"),
            ("CN=#120137", "CN=#120137"),
        ] {
            assert_eq!(distinguished_name(&name.parse().expect(name)), expected);
        }
    }
}
