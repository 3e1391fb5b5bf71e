//! A recursive descent parser for conditions. It accepts the common part of Kibana's two query
//! languages, KQL and Lucene, and refuses what it would otherwise misread.
//!
//! ```text
//! any    = all { OR all }
//! all    = term { [ AND ] term }
//! term   = NOT term | "(" any ")" | word operator values | word
//! values = word { "," word } | "(" word { ( OR | "," ) word } ")"
//! ```

use std::cmp::Ordering;

use super::condition::{Condition, HEADER, Operand, Test};
use super::conditions::Expression;
use super::pattern::Scope;
use super::text::Text;

/// The maximum number of conditions. Each may read the whole record.
const CONDITIONS_MAX: usize = 20;
/// The maximum number of values in all lists together.
const VALUES_MAX: usize = 50;
/// The maximum number of wildcards in one word.
const WILDCARDS_MAX: usize = 8;
/// The maximum number of parentheses and negations around a condition.
const DEPTH_MAX: usize = 8;
/// The maximum length of a number. It is read again for each value that it is compared with.
const NUMBER_BYTES_MAX: usize = 100;

/// The operators, the longer ones first.
const OPERATORS: [&str; 13] =
    [":>=", ":<=", ":>", ":<", "!=", "!~", ">=", "<=", "=", "~", ">", "<", ":"];
/// The operators of other languages. Each would otherwise be read as a shorter one, whose value
/// begins with the rest.
const FOREIGN_OPERATORS: [&str; 7] = ["==", "!==", "=>", "=<", "=~", "~=", "<>"];
const AND: [&str; 2] = ["and", "&&"];
const OR: [&str; 2] = ["or", "||"];
/// The advice for a text that was probably not meant as syntax.
const QUOTE: &str = "put a text with spaces or operators in double quotes";

/// The state of parsing. A method that consumes something also consumes the spaces before it.
#[derive(Clone, Copy)]
struct Parser<'a> {
    rest: &'a str,
    depth: usize,
    conditions: usize,
    values: usize,
}

/// A name, value or phrase.
struct Word {
    text: String,
    is_quoted: bool,
}

/// Returns the expressions that must all hold.
pub(super) fn parse(text: &str) -> Result<Vec<Expression>, String> {
    let mut parser = Parser { rest: text.trim(), depth: 0, conditions: 0, values: 0 };
    if parser.rest.is_empty() {
        return Ok(Vec::new());
    }
    let invalid = |reason: &str| format!("{:?} is not a filter: {reason}", text.trim());
    let expression = parser.any().map_err(|reason| invalid(&reason))?;
    if !parser.rest.is_empty() {
        return Err(invalid("a parenthesis is not opened"));
    }
    match expression {
        Expression::All(terms) => Ok(terms),
        other => Ok(vec![other]),
    }
}

/// Writes a name or value so that the parser reads it back literally.
pub(super) fn quoted(word: &str) -> String {
    let own_part = word.strip_prefix(HEADER).unwrap_or(word);
    let is_plain = |c: char| c.is_alphanumeric() || "_-.@/".contains(c);
    if !own_part.is_empty() && own_part.chars().all(is_plain) && !is_negation(word) {
        word.to_owned()
    } else {
        format!("\"{}\"", word.replace('\\', "\\\\").replace('"', "\\\""))
    }
}

impl Parser<'_> {
    fn any(&mut self) -> Result<Expression, String> {
        let mut alternatives = vec![self.all(false)?];
        while self.take_keyword(&OR) {
            alternatives.push(self.all(true)?);
        }
        Ok(combined(alternatives, Expression::Any))
    }

    fn all(&mut self, follows_keyword: bool) -> Result<Expression, String> {
        let mut terms = vec![self.term(follows_keyword)?];
        while !self.is_at_end() && !self.is_at_keyword(&OR) {
            let follows_keyword = self.take_keyword(&AND);
            terms.push(self.term(follows_keyword)?);
        }
        Ok(combined(terms, Expression::All))
    }

    fn term(&mut self, follows_keyword: bool) -> Result<Expression, String> {
        self.rest = self.rest.trim_start();
        if self.is_at_end() || self.is_at_keyword(&AND) || self.is_at_keyword(&OR) {
            return Err(format!("AND, OR, NOT or a parenthesis lacks a condition; {QUOTE}"));
        }
        if self.rest.strip_prefix('+').is_some_and(begins_term) {
            return Err(format!("leave out the +, because all conditions must hold; {QUOTE}"));
        }
        if self.take_negation(follows_keyword) {
            let negated = self.nested(|parser| parser.term(true))?;
            return Ok(Expression::Not(Box::new(negated)));
        }
        if self.take("(") {
            let inner = self.nested(Self::any)?;
            if !self.take(")") {
                return Err("a parenthesis is not closed".into());
            }
            return Ok(inner);
        }
        self.conditions += 1;
        if self.conditions > CONDITIONS_MAX {
            return Err(format!("it has more than {CONDITIONS_MAX} words and conditions; {QUOTE}"));
        }
        let start = self.rest;
        let begins_with_not = self.is_at_keyword(&["not"]);
        if let Some((name, operator)) = self.take_name_and_operator()? {
            let (name, test) = self.test(name, operator)?;
            let mut source = start[..start.len() - self.rest.len()].to_owned();
            // After `OR` or `NOT`, the name in `not :a` would be read as a negation.
            if begins_with_not {
                source.insert("not".len(), '"');
                source.insert(0, '"');
            }
            let is_negated = operator.starts_with('!');
            return Ok(Expression::Field(Condition { source, name, is_negated, test }));
        }
        let word = self.word(|_| false)?;
        let mut source = start[..start.len() - self.rest.len()].to_owned();
        // Beside another condition, such a word would be read as a negation, an operator, the rest
        // of a list or the prefix of a name.
        let continues_previous = source.starts_with([':', ',']);
        if continues_previous && source.contains(['*', '"', '\\']) {
            return Err(format!("a word begins with {}; {QUOTE}", &source[..1]));
        }
        if continues_previous || begins_with_not || source == HEADER {
            source = format!("\"{source}\"");
        }
        Ok(Expression::Text(Text::of_parts(&word.parts()?), source))
    }

    fn nested(
        &mut self,
        parse: fn(&mut Self) -> Result<Expression, String>,
    ) -> Result<Expression, String> {
        if self.depth == DEPTH_MAX {
            return Err(format!("it has more than {DEPTH_MAX} levels of parentheses and NOT"));
        }
        self.depth += 1;
        let parsed = parse(self);
        self.depth -= 1;
        parsed
    }

    /// Consumes `NOT`, `-` or `!`. In lower case and before a plain word, as in `file not found`,
    /// `not` is a word itself, unless it follows another keyword.
    fn take_negation(&mut self, follows_keyword: bool) -> bool {
        if is_negation(self.rest) {
            self.rest = &self.rest[1..];
            return true;
        }
        let mut after = *self;
        if !after.take_keyword(&["not"]) {
            return false;
        }
        after.rest = after.rest.trim_start();
        let mut ahead = after;
        let is_keyword = follows_keyword
            || self.rest.starts_with("NOT")
            || after.rest.starts_with(['(', '"'])
            || !matches!(ahead.take_name_and_operator(), Ok(None));
        if is_keyword {
            *self = after;
        }
        is_keyword
    }

    /// Consumes nothing and returns `None` if the next word is not a field name.
    fn take_name_and_operator(&mut self) -> Result<Option<(String, &'static str)>, String> {
        let mut after = *self;
        let prefix = if after.take(HEADER) { HEADER } else { "" };
        let name = after.word(|c| "!=~<>:(".contains(c))?;
        let rest = after.rest.trim_start();
        if let Some(foreign) = FOREIGN_OPERATORS.iter().find(|foreign| rest.starts_with(**foreign))
        {
            return Err(format!("{foreign} is not supported; use one of = != : ~ !~ > >= < <="));
        }
        let Some(operator) = OPERATORS.into_iter().find(|operator| rest.starts_with(operator))
        else {
            return Ok(None);
        };
        // Times, URLs and the paths of programming languages have colons too.
        let is_any_field = self.rest.starts_with("*:") || self.rest.starts_with("*.");
        let may_be_name = name.is_quoted || name.text.starts_with(begins_name) || is_any_field;
        if operator == ":" && (!may_be_name || rest.starts_with("://") || rest.starts_with("::")) {
            return Ok(None);
        }
        if name.text.is_empty() {
            return Err(format!("{operator} lacks the name of a field; {QUOTE}"));
        }
        // Beside another condition, such a name would be read as the rest of a list.
        if self.rest.starts_with(',') {
            return Err(format!("separate conditions with spaces, and {QUOTE}"));
        }
        if name.parts()?.len() > 1 {
            return Err(
                "a name cannot have wildcards; write its last part, or only the value".into()
            );
        }
        self.rest = &rest[operator.len()..];
        Ok(Some((format!("{prefix}{}", name.text), operator)))
    }

    /// Consumes the values of a condition, and returns its name and test.
    fn test(&mut self, name: String, operator: &str) -> Result<(String, Test), String> {
        let values = self.values(&name)?;
        let scope = match (operator, values.as_slice()) {
            (":", [field]) if name == "_exists_" => return Ok((field.text.clone(), Test::Exists)),
            (":" | "=" | "!=", [Word { text, is_quoted: false }]) if text == "*" => {
                return Ok((name, Test::Exists));
            }
            (":", _) => Scope::Words,
            ("=" | "!=", _) => Scope::Whole,
            ("~" | "!~", _) => Scope::Anywhere,
            (_, [operand]) if operand.text.split(['-', '+', '/']).next() == Some("now") => {
                return Err(
                    "it cannot compare with now; use the time range, as in from -15m".into()
                );
            }
            (_, [operand]) => {
                let accepts = match operator.trim_start_matches(':') {
                    ">" => Ordering::is_gt,
                    ">=" => Ordering::is_ge,
                    "<" => Ordering::is_lt,
                    _ => Ordering::is_le,
                };
                return Ok((name, Test::compares(accepts, &operand.text)));
            }
            _ => return Err(format!("{operator} compares with one value, not with a list")),
        };
        let mut operands = Vec::new();
        for value in &values {
            operands.push(Operand::new(&value.parts()?, scope));
        }
        Ok((name, Test::Matches(scope, operands)))
    }

    fn values(&mut self, name: &str) -> Result<Vec<Word>, String> {
        let is_enclosed = self.take("(");
        let mut values = vec![self.value(name)?];
        while self.take(",") || (is_enclosed && self.take_keyword(&OR)) {
            let value = self.value(name)?;
            // `a:1,b:2` would find nothing.
            let has_name = value.text.starts_with(begins_name) && value.text.contains(':');
            if has_name && !value.is_quoted && !value.text.contains("://") {
                return Err(format!(
                    "a list has only values; write A:1 B:2 or A:1 OR B:2, or {QUOTE}"
                ));
            }
            values.push(value);
        }
        if is_enclosed && !self.take(")") {
            return Err(format!("write a list as {name}=A,B or {name}:(A OR B); {QUOTE}"));
        }
        Ok(values)
    }

    fn value(&mut self, name: &str) -> Result<Word, String> {
        self.values += 1;
        if self.values > VALUES_MAX {
            return Err(format!("it has more than {VALUES_MAX} values"));
        }
        let value = self.word(|c| c == ',')?;
        if !value.is_quoted {
            if value.text.is_empty() {
                return Err(format!("{name} lacks a value; {QUOTE}"));
            }
            if value.text.starts_with(['[', '{']) {
                return Err(format!("write a range as {name}>=A {name}<=B, a list as {name}=A,B"));
            }
            // `a=1,b=2` would find nothing.
            if value.text.contains(['=', '<', '>']) {
                return Err(format!("separate conditions with spaces, and {QUOTE}"));
            }
        }
        let digits = value.text.bytes().take_while(|byte| b"0123456789+-.eE".contains(byte));
        if digits.count() > NUMBER_BYTES_MAX {
            return Err(format!("a number has more than {NUMBER_BYTES_MAX} digits"));
        }
        Ok(value)
    }

    /// Consumes a quoted text, or else a word up to a space, a character for which `is_end` holds,
    /// or a parenthesis that the word has not opened. That word may be empty.
    fn word(&mut self, is_end: fn(char) -> bool) -> Result<Word, String> {
        if self.take("\"") {
            return Ok(Word { text: self.quoted_text()?, is_quoted: true });
        }
        if self.take("'") {
            return Err("use double quotes instead of single ones".into());
        }
        let rest = self.rest.trim_start();
        // Chat programs and word processors put these in place of straight quotes.
        if rest.starts_with(['“', '”', '„', '‘']) {
            return Err("use straight double quotes instead of curly ones".into());
        }
        let mut length = 0;
        let mut open = 0_usize;
        for c in rest.chars() {
            match c {
                _ if c.is_whitespace() || is_end(c) => break,
                ')' if open == 0 => break,
                ')' => open -= 1,
                '(' => open += 1,
                _ => {}
            }
            length += c.len_utf8();
        }
        let mut escaped = rest[..length].split('\\').skip(1);
        if escaped.any(|after| !after.starts_with(char::is_alphanumeric)) {
            return Err(format!("a backslash escapes nothing here; {QUOTE}"));
        }
        self.rest = &rest[length..];
        Ok(Word { text: rest[..length].to_owned(), is_quoted: false })
    }

    /// Consumes the rest of a quoted text, in which a backslash escapes a quote or a backslash.
    fn quoted_text(&mut self) -> Result<String, String> {
        let mut text = String::new();
        let mut chars = self.rest.chars();
        loop {
            match chars.next().ok_or("a quote is not closed")? {
                '"' => break,
                '\\' if chars.as_str().starts_with(['"', '\\']) => text.extend(chars.next()),
                other => text.push(other),
            }
        }
        self.rest = chars.as_str();
        Ok(text)
    }

    fn take(&mut self, prefix: &str) -> bool {
        let Some(rest) = self.rest.trim_start().strip_prefix(prefix) else { return false };
        self.rest = rest;
        true
    }

    /// Consumes one of these words, in any case.
    fn take_keyword(&mut self, spellings: &[&str]) -> bool {
        let rest = self.rest.trim_start();
        let is_end = |c: char| c.is_whitespace() || c == '(' || c == ')';
        let length = rest.find(is_end).unwrap_or(rest.len());
        let is_next = spellings.iter().any(|word| word.eq_ignore_ascii_case(&rest[..length]));
        if is_next {
            self.rest = &rest[length..];
        }
        is_next
    }

    fn is_at_keyword(&self, spellings: &[&str]) -> bool {
        let mut ahead = *self;
        ahead.take_keyword(spellings)
    }

    /// Returns whether the text or a parenthesis ends here.
    fn is_at_end(&self) -> bool {
        self.rest.trim_start().chars().next().is_none_or(|c| c == ')')
    }
}

impl Word {
    /// Returns the texts before, between and after the wildcards. Quotes make a `*` literal.
    fn parts(&self) -> Result<Vec<&str>, String> {
        if self.is_quoted {
            return Ok(vec![self.text.as_str()]);
        }
        let parts = Vec::from_iter(self.text.split('*'));
        if parts.len() > WILDCARDS_MAX + 1 {
            return Err(format!("a word has more than {WILDCARDS_MAX} wildcards; {QUOTE}"));
        }
        Ok(parts)
    }
}

fn combined(mut terms: Vec<Expression>, combine: fn(Vec<Expression>) -> Expression) -> Expression {
    if terms.len() == 1 { terms.remove(0) } else { combine(terms) }
}

/// Returns whether the text begins with a `-` or `!` that negates what follows. In `-1` or `--help`
/// it does not.
fn is_negation(text: &str) -> bool {
    text.strip_prefix(['-', '!']).is_some_and(begins_term)
}

fn begins_term(text: &str) -> bool {
    text.starts_with(begins_name) || text.starts_with(['"', '('])
}

fn begins_name(c: char) -> bool {
    c.is_alphabetic() || matches!(c, '_' | '@')
}
