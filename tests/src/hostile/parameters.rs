//! The parameters of a route. Their names are read from the console's sources, and their values
//! make the route do its real work.

use std::collections::{BTreeMap, BTreeSet};

use regex::Regex;

use super::routes::{Route, pattern};

/// The most items in a parameter of a query. More would exceed the longest URI that the port
/// accepts.
const QUERY_MAX: usize = 2000;
/// The most items in a field of a form. More would exceed the items that one change may have.
const FORM_MAX: usize = 19_000;
/// The most conditions that a search accepts.
const CONDITIONS_MAX: usize = 20;

/// Finds the names of parameters in the console's sources.
pub(super) struct Reader<'a> {
    /// The text of each module.
    modules: &'a BTreeMap<String, String>,
    import: Regex,
    field: Regex,
}

impl<'a> Reader<'a> {
    pub(super) fn new(modules: &'a BTreeMap<String, String>) -> Self {
        let import = pattern(r"(?m)^use super::([^;]+);");
        let field = pattern(r#"(?:fields\s*\.\w+(?:::<\w+>)?\("|params\.)(\w+)"#);
        Self { modules, import, field }
    }

    /// Returns the names that a module reads, and those that the modules read which it imports.
    pub(super) fn names(&self, module: &str) -> BTreeSet<String> {
        let imports = self.import.find_iter(&self.modules[module]);
        let words =
            imports.flat_map(|import| import.as_str().split([':', '{', '}', ',', ' ', ';']));
        let texts = words.chain([module]).filter_map(|word| self.modules.get(word));
        let fields = texts.flat_map(|text| self.field.captures_iter(text));
        fields.map(|field| field[1].to_owned()).collect()
    }
}

/// Returns an escaped value with up to `limit` items, or `None` to omit the parameter. An unknown
/// parameter gets a long text.
pub(super) fn value(route: &Route, name: &str, limit: usize) -> Option<String> {
    let count = limit.min(if route.is_post { FORM_MAX } else { QUERY_MAX });
    let is_query = !route.is_post;
    Some(match name {
        // A form has its own.
        "token" => return None,
        // These would narrow the work, or redirect to another page.
        "at" | "offset" | "from" | "time" | "number" | "schema" | "broker" | "reset" => {
            return None;
        }
        "since" | "field" | "is" | "not" => return None,
        "key" | "partition" if is_query => return None,
        // Every record of `t0` matches these.
        "value" if is_query => "x".to_owned(),
        "where" => list(count.min(CONDITIONS_MAX), "+", |at| format!("f{at}!~y")),
        // The live view begins at these offsets, while other pages would end there.
        "shown" if route.path.ends_with("/tail") => list(count, ",", |at| format!("{at}:0")),
        "to" if route.path.ends_with("/reset") => "start".to_owned(),
        "shown" | "to" => return None,
        "columns" => list(count, ",", |at| format!("c{at}")),
        "offsets" if route.is_post => list(count, ",", |at| format!("t0:{}:0", at % 10)),
        "headers" | "settings" => list(count, "%0A", |at| format!("k{at}=v")),
        "limit" => count.to_string(),
        "partition" | "partitions" | "replicas" | "leader" | "count" | "page" => "1".to_owned(),
        "version" | "against" => "1".to_owned(),
        "format" => "text".to_owned(),
        "q" | "name" => "t".to_owned(),
        "topics" => list(count.min(10), ",", |at| format!("t{at}")),
        "topic" => "t0".to_owned(),
        _ => "t".repeat(count),
    })
}

fn list(count: usize, separator: &str, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(separator)
}
