//! The targets of `$ref`: a schema, its imports, and their parts that have an id or an anchor.

use std::collections::HashMap;
use std::ptr;

use percent_encoding::percent_decode_str;
use reqwest::Url;
use serde_json::Value;

use super::draft::{Draft, Layout};
use crate::model::Invalid;

/// The URL of a schema without an id.
const DEFAULT_URL: &str = "schema://registry/";
const URL_BYTES_MAX: usize = 1024;
const RESOURCES_MAX: usize = 10_000;

/// Everything that a `$ref` can name. Nothing comes from a file or from the network.
#[derive(Default)]
pub(super) struct Resources<'a> {
    list: Vec<Resource<'a>>,
    by_url: HashMap<Url, usize>,
    by_import_name: HashMap<&'a str, usize>,
    by_address: HashMap<*const Value, usize>,
    anchors: HashMap<(usize, &'a str), &'a Value>,
}

/// A schema with its own URL, against which the references in it resolve.
struct Resource<'a> {
    url: Url,
    root: &'a Value,
    draft: Draft,
}

/// A subschema, and the resource that contains it.
#[derive(Clone, Copy)]
pub(super) struct Location<'a> {
    pub(super) value: &'a Value,
    resource: usize,
}

impl<'a> Resources<'a> {
    /// Finds the ids and the anchors in a schema and in its imports.
    pub(super) fn index(root: &'a Value, imports: &'a [(&'a str, Value)]) -> Result<Self, Invalid> {
        let mut resources = Self::default();
        let default_url = Url::parse(DEFAULT_URL).expect("the constant is a URL");
        let draft = Draft::declared_by(root).unwrap_or_default();
        resources.add_document(&default_url, root, draft)?;
        let root_url = resources.list[0].url.clone();
        for (name, document) in imports {
            let url = root_url
                .join(name)
                .or_else(|_| default_url.join(name))
                .unwrap_or_else(|_| default_url.clone());
            let resource = resources.add_document(
                &url,
                document,
                Draft::declared_by(document).unwrap_or(draft),
            )?;
            resources
                .by_import_name
                .insert(name.trim_start_matches("./").trim_end_matches('#'), resource);
            resources.by_url.entry(url).or_insert(resource);
        }
        Ok(resources)
    }

    /// Returns the schema itself.
    pub(super) fn root(&self) -> Location<'a> {
        Location { value: self.list[0].root, resource: 0 }
    }

    /// Returns the draft of a subschema.
    pub(super) fn draft(&self, location: Location<'a>) -> Draft {
        self.list[location.resource].draft
    }

    /// Returns the location of a value inside `outer`.
    pub(super) fn inside(&self, outer: Location<'a>, value: &'a Value) -> Location<'a> {
        Location {
            value,
            resource: self.by_address.get(&ptr::from_ref(value)).copied().unwrap_or(outer.resource),
        }
    }

    /// Returns the target of a reference. A metaschema stands for any value.
    pub(super) fn resolve(&self, from: Location<'a>, reference: &str) -> Option<Location<'a>> {
        let (address, fragment) = reference.split_once('#').unwrap_or((reference, ""));
        let Some(resource) = self.find(from.resource, address) else {
            return Draft::at(address).map(|_| Location { value: &Value::Bool(true), ..from });
        };
        let root = self.list[resource].root;
        let fragment = percent_decode_str(fragment).decode_utf8_lossy();
        let value = root
            .pointer(&fragment)
            .or_else(|| self.anchors.get(&(resource, &*fragment)).copied())
            // Confluent's registry finds `definitions` under their newer name too.
            .or_else(|| {
                root.pointer(&format!("/definitions/{}", fragment.strip_prefix("/$defs/")?))
            })?;
        Some(self.inside(Location { value: root, resource }, value))
    }

    fn find(&self, from: usize, address: &str) -> Option<usize> {
        if address.is_empty() {
            return Some(from);
        }
        let by_url = self.list[from].url.join(address).ok().and_then(|url| self.by_url.get(&url));
        by_url.or_else(|| self.by_import_name.get(address.trim_start_matches("./"))).copied()
    }

    fn add_document(&mut self, url: &Url, root: &'a Value, draft: Draft) -> Result<usize, Invalid> {
        let url = own_url(root, url, draft).unwrap_or_else(|| url.clone());
        let resource = self.add(Resource { url, root, draft })?;
        self.visit(root, resource)?;
        Ok(resource)
    }

    fn add(&mut self, resource: Resource<'a>) -> Result<usize, Invalid> {
        let index = self.list.len();
        if index == RESOURCES_MAX || resource.url.as_str().len() > URL_BYTES_MAX {
            return Err(Invalid::TooLarge(format!(
                "a schema may have at most {RESOURCES_MAX} ids, each of at most \
                 {URL_BYTES_MAX} bytes"
            )));
        }
        self.by_url.entry(resource.url.clone()).or_insert(index);
        self.list.push(resource);
        Ok(index)
    }

    fn visit(&mut self, schema: &'a Value, resource: usize) -> Result<(), Invalid> {
        let Some(keywords) = schema.as_object() else { return Ok(()) };
        let draft = self.list[resource].draft;
        self.by_address.insert(schema, resource);
        let text = |keyword| keywords.get(keyword).and_then(Value::as_str);
        let in_id =
            text(draft.id_keyword()).and_then(|id| id.split_once('#')).map(|(_, anchor)| anchor);
        for anchor in [in_id, text("$anchor"), text("$dynamicAnchor")].into_iter().flatten() {
            self.anchors.entry((resource, anchor)).or_insert(schema);
        }
        for (_, root) in
            keywords.iter().filter_map(|(keyword, value)| subschemas(keyword, value)).flatten()
        {
            let is_id_ignored = !draft.is_modern() && root.get("$ref").is_some();
            let inner =
                match own_url(root, &self.list[resource].url, draft).filter(|_| !is_id_ignored) {
                    Some(url) => self.add(Resource {
                        url,
                        root,
                        draft: Draft::declared_by(root).unwrap_or(draft),
                    })?,
                    None => resource,
                };
            self.visit(root, inner)?;
        }
        Ok(())
    }
}

/// Returns the URL that a schema gives itself.
fn own_url(schema: &Value, base: &Url, draft: Draft) -> Option<Url> {
    let id = schema.get(draft.id_keyword())?.as_str()?;
    base.join(id.split('#').next().filter(|address| !address.is_empty())?).ok()
}

fn subschemas<'a>(keyword: &str, value: &'a Value) -> Option<Vec<(&'a str, &'a Value)>> {
    match keyword {
        "definitions" | "$defs" => Layout::Named.split(value),
        "items" if value.is_array() => Layout::List.split(value),
        _ => Layout::of(keyword)?.split(value),
    }
}
