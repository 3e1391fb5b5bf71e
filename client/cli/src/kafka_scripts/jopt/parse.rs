//! Parsing command lines, with joptsimple's errors.

use super::{Arity, Opt, Parser};
use crate::kafka_scripts::{
    JavaException, Stop, hash_map_order, hash_order, java::string_hash, removed_flags::Tool,
};

/// A parsed command line.
#[derive(Clone, Debug, Default)]
pub struct Parsed {
    /// The total number of arguments.
    pub(super) arg_count: usize,
    /// The names of the options in the order of the command line.
    order: Vec<&'static str>,
    /// The options that were given, with their values.
    given: Vec<(Opt, Vec<String>)>,
    /// The words that are not options.
    pub others: Vec<String>,
}

/// Creates a joptsimple exception.
fn exception(class: &str, message: String) -> JavaException {
    JavaException::new(&format!("joptsimple.{class}"), message)
}

fn unrecognized(name: &str) -> JavaException {
    exception("UnrecognizedOptionException", format!("{name} is not a recognized option"))
}

impl Parser {
    /// Parses the command line. Values are only validated when they are read.
    pub fn parse(&self, args: &[String]) -> Result<Parsed, Stop> {
        self.read(args).or_else(|_| {
            let tool = Tool { script: self.script(), supports: &|name| self.supports(name) };
            Ok(self.read(&tool.modernize(args).map_err(Stop::RemovedOption)?)?)
        })
    }

    fn read(&self, args: &[String]) -> Result<Parsed, JavaException> {
        let mut parsed = Parsed { arg_count: args.len(), ..Parsed::default() };
        let mut rest = args.iter().map(String::as_str).peekable();
        while let Some(word) = rest.next() {
            match word {
                "--" => {
                    parsed.others.extend(rest.by_ref().map(str::to_owned));
                }
                "-" => parsed.others.push(word.into()),
                _ => match word.strip_prefix("--").or_else(|| word.strip_prefix('-')) {
                    None => parsed.others.push(word.into()),
                    Some(name) => {
                        let long = word.starts_with("--");
                        self.option_word(name, long, &mut rest, &mut parsed)?;
                    }
                },
            }
        }
        if !self.all().any(|option| option.for_help && parsed.has(option)) {
            self.check_required(&parsed)?;
            self.check_available(&parsed)?;
        }
        Ok(parsed)
    }

    /// Parses `name` or `name=value`. As in joptsimple, the error for an unknown name after a
    /// single dash shows only its first letter.
    fn option_word<'a>(
        &self,
        word: &str,
        long: bool,
        rest: &mut std::iter::Peekable<impl Iterator<Item = &'a str>>,
        parsed: &mut Parsed,
    ) -> Result<(), JavaException> {
        let (name, value) = match word.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (word, None),
        };
        let Some(option) = self.option(name) else {
            let first = word.chars().next().map(String::from).unwrap_or_default();
            return Err(unrecognized(if long { name } else { &first }));
        };
        let value = match (option.arity, value) {
            (Arity::Nothing, _) => None,
            (_, Some(value)) => Some(value),
            (Arity::Required, None) => Some(rest.next().ok_or_else(|| {
                let message = format!("Option {} requires an argument", option.name);
                exception("OptionMissingRequiredArgumentException", message)
            })?),
            (Arity::Optional, None) => rest.next_if(|next| is_argument(option, next)),
        };
        parsed.add(option, value);
        Ok(())
    }

    fn check_required(&self, parsed: &Parsed) -> Result<(), JavaException> {
        let missing: Vec<String> = self
            .all()
            .filter(|option| option.required && !parsed.has(*option))
            .map(|option| option.name.to_owned())
            .collect();
        if missing.is_empty() {
            return Ok(());
        }
        let missing = hash_map_order(missing, String::clone).join(", ");
        let message = format!("Missing required option(s) [{missing}]");
        Err(exception("MissingRequiredOptionsException", message))
    }

    fn check_available(&self, parsed: &Parsed) -> Result<(), JavaException> {
        let given = |name: &&str| self.option(name).is_some_and(|option| parsed.has(option));
        let unavailable = |option: &Opt| {
            !option.available_if.is_empty()
                && parsed.has(*option)
                && !option.available_if.iter().any(given)
        };
        let unavailable: Vec<&str> =
            self.all().filter(unavailable).map(|option| option.name).collect();
        if unavailable.is_empty() {
            return Ok(());
        }
        // In joptsimple, each key of the map is a list with one name, so use the hash code of such
        // a list.
        let listed = |name: &&str| string_hash(name).wrapping_add(31);
        let unavailable = hash_order(unavailable, listed).join(", ");
        let message = format!(
            "Option(s) [{unavailable}] are unavailable given other options on the command line"
        );
        Err(exception("UnavailableOptionException", message))
    }
}

/// Returns whether an option with an optional value takes the next word as its value. A numeric
/// option accepts negative numbers.
fn is_argument(option: Opt, next: &str) -> bool {
    let looks_like_an_option = next.starts_with('-') && next != "-" && next != "--";
    let is_number = matches!(option.kind, super::Kind::Integer | super::Kind::Long);
    option.kind.accepts(next) && (is_number || !looks_like_an_option)
}

impl Parsed {
    fn add(&mut self, option: Opt, argument: Option<&str>) {
        let values: Vec<String> = match (argument, option.separator) {
            (Some(argument), Some(separator)) if argument.contains(|c| c != separator) => argument
                .split(separator)
                .filter(|part| !part.is_empty())
                .map(str::to_owned)
                .collect(),
            (argument, _) => argument.map(str::to_owned).into_iter().collect(),
        };
        self.order.push(option.name);
        match self.given.iter_mut().find(|(given, _)| given.name == option.name) {
            Some((_, known)) => known.extend(values),
            None => self.given.push((option, values)),
        }
    }

    /// Returns the names of the options in `among` that were given, in command-line order.
    pub fn order(&self, among: &[Opt]) -> impl Iterator<Item = &'static str> {
        self.order.iter().copied().filter(|name| among.iter().any(|option| option.name == *name))
    }

    /// Returns whether the option was given.
    pub fn has(&self, option: Opt) -> bool {
        self.given.iter().any(|(given, _)| given.name == option.name)
    }

    /// Returns the option's values, or its default.
    pub fn texts(&self, option: Opt) -> Vec<String> {
        let given = self.given.iter().find(|(given, _)| given.name == option.name);
        match given.map(|(_, values)| values) {
            Some(values) if !values.is_empty() => values.clone(),
            _ => option.default.map(str::to_owned).into_iter().collect(),
        }
    }

    /// Returns the option's values, or its default. Fails if one has the wrong type.
    pub fn values(&self, option: Opt) -> Result<Vec<String>, JavaException> {
        let values = self.texts(option);
        match values.iter().find(|value| !option.kind.accepts(value)) {
            None => Ok(values),
            Some(value) => Err(option.invalid(value)),
        }
    }

    /// Returns the option's only value, or its default.
    pub fn value(&self, option: Opt) -> Result<Option<String>, JavaException> {
        let mut values = self.values(option)?;
        if values.len() > 1 {
            let name = option.name;
            let message =
                format!("Found multiple arguments for option {name}, but you asked for only one");
            return Err(exception("MultipleArgumentsForOptionException", message));
        }
        Ok(values.pop())
    }

    /// Returns the option's only value as a number.
    pub fn number<N: std::str::FromStr>(&self, option: Opt) -> Result<Option<N>, JavaException> {
        Ok(self.value(option)?.and_then(|value| value.trim().parse().ok()))
    }
}

#[cfg(test)]
mod tests {
    use super::super::Kind;
    use super::*;

    const LIST: Opt = Opt::flag("list", "");
    const TOPIC: Opt = Opt::value("topic", "topic", "");
    const COUNT: Opt = Opt::value("count", "count", "").of(Kind::Integer);
    const STATE: Opt = Opt::value("state", "", "").optional();
    const PARSER: Parser = Parser::new("kafka-x", &[LIST, TOPIC, COUNT, STATE]);

    fn parse(line: &str) -> Result<Parsed, JavaException> {
        PARSER.read(&line.split(' ').map(str::to_owned).collect::<Vec<_>>())
    }

    fn refusal(line: &str) -> String {
        parse(line).expect_err("the line is wrong").message().to_owned()
    }

    #[test]
    fn options_parse_as_in_jopt_simple() {
        let parsed = parse("--list --topic=a=b --count -3 x -- --y").expect("the line parses");
        assert!(parsed.has(LIST) && !parsed.has(STATE));
        assert_eq!(parsed.value(TOPIC), Ok(Some("a=b".into())));
        assert_eq!(parsed.number(COUNT), Ok(Some(-3)));
        assert_eq!(parsed.others, ["x", "--y"]);
        assert!(parse("-list").expect("a single dash will do").has(LIST));
        assert_eq!(parse("--state --list").expect("parses").value(STATE), Ok(None));
        assert_eq!(parse("--state x").expect("parses").value(STATE), Ok(Some("x".into())));
    }

    #[test]
    fn errors_are_those_of_jopt_simple() {
        assert_eq!(refusal("--nope"), "nope is not a recognized option");
        assert_eq!(refusal("-nope"), "n is not a recognized option");
        assert_eq!(refusal("--topic"), "Option topic requires an argument");
        let repeated = parse("--topic a --topic b").expect("parses").value(TOPIC);
        let message = "Found multiple arguments for option topic, but you asked for only one";
        assert_eq!(repeated.expect_err("twice").message(), message);
        let wrong = parse("--count x").expect("parses").value(COUNT);
        let message = "Cannot parse argument 'x' of option count";
        assert_eq!(wrong.expect_err("no number").message(), message);
    }
}
