//! The rules for objects.

use std::collections::HashSet;
use std::collections::hash_map::Entry;

use super::bounds;
use super::check::Check;
use super::content::{self, Content};
use super::part::Part;
use crate::json::node::strings;
use crate::json::pattern::Pattern;
use crate::model::Invalid;

const NEWLY_REQUIRED: &str = "only the {reader} schema requires this property, and it has no \
     default. Make it optional, or give it a default";

impl<'a> Check<'_, 'a> {
    /// Compares two objects.
    pub(super) fn objects(&mut self) -> Result<(), Invalid> {
        self.properties()?;
        self.dependent_properties();
        self.dependent_schemas();
        self.content_models(&content::OF_OBJECTS);
        self.bounds(bounds::OF_OBJECTS);
        Ok(())
    }

    fn properties(&mut self) -> Result<(), Invalid> {
        let reader = self.reader;
        let writer = self.writer;
        let required_by_reader: HashSet<_> = strings(reader.node.get("required")).collect();
        let required_by_writer: HashSet<_> = strings(writer.node.get("required")).collect();
        for child in reader.node.all("properties") {
            let name = &*child.name;
            let property = reader.at(child.node);
            let is_required = required_by_reader.contains(name);
            let Some(written) = writer.named("properties", name) else {
                self.reader_property(name, property, is_required)?;
                continue;
            };
            if is_required && !required_by_writer.contains(name) && !property.node.has_default {
                self.report(
                    &format!("required/{name}"),
                    "REQUIRED_ATTRIBUTE_ADDED",
                    NEWLY_REQUIRED,
                );
            }
            self.descend(&format!("properties/{name}"), property, written);
        }
        for child in writer.node.all("properties") {
            if reader.named("properties", &child.name).is_none() {
                self.writer_property(&child.name, writer.at(child.node))?;
            }
        }
        Ok(())
    }

    /// Checks a property that only the reader lists.
    fn reader_property(
        &mut self,
        name: &str,
        property: Part<'a>,
        is_required: bool,
    ) -> Result<(), Invalid> {
        let path = format!("properties/{name}");
        let is_needed = is_required && !property.node.has_default;
        let open_model_description = "only the {reader} schema lists this property, and the {writer} one allows \
             other values under its name. Set the compatibilityPolicy to LENIENT, or begin \
             with \"additionalProperties\": false";
        match self.content_for(self.writer, name)? {
            Content::Open if property.node.is_empty() => {}
            Content::Open if is_needed => {
                self.report(&path, "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", NEWLY_REQUIRED)
            }
            Content::Open if is_required => {
                self.report_if_strict(
                    &path,
                    "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL",
                    open_model_description,
                );
            }
            Content::Open => self.report_if_strict(
                &path,
                "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                open_model_description,
            ),
            content => {
                if let Content::Partial(others) = content
                    && !self.descend(&path, property, others)
                {
                    let description = "only the {reader} schema lists this property, and it is \
                         narrower than the {writer} one's unlisted properties. Give \
                         it their schema";
                    self.report_if_strict(
                        &path,
                        "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                        description,
                    );
                }
                if is_needed {
                    self.report(
                        &path,
                        "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL",
                        NEWLY_REQUIRED,
                    );
                }
            }
        }
        Ok(())
    }

    /// Checks a property that only the writer lists.
    fn writer_property(&mut self, name: &str, property: Part<'a>) -> Result<(), Invalid> {
        let path = format!("properties/{name}");
        let kind = match self.content_for(self.reader, name)? {
            Content::Closed if !property.node.is_false() => {
                "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"
            }
            Content::Partial(others) if !self.descend(&path, others, property) => {
                "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
            }
            _ => return Ok(()),
        };
        let description = "only the {writer} schema lists this property, and the {reader} one \
             refuses it. List it in both";
        self.report_if_strict(&path, kind, description);
        Ok(())
    }

    /// Returns an object's treatment of a property that it does not list.
    fn content_for(&mut self, object: Part<'a>, name: &str) -> Result<Content<'a>, Invalid> {
        let patterns = object.node.all("patternProperties");
        for child in patterns {
            if self.may_match(&child.name, name)? {
                return Ok(Content::Partial(object.at(child.node)));
            }
        }
        Ok(match content::OF_OBJECTS.content(object) {
            // For Confluent's registry, an object with patterns is never open.
            Content::Open if !patterns.is_empty() => Content::Closed,
            content => content,
        })
    }

    /// A pattern that cannot be evaluated may match any name.
    fn may_match(&mut self, pattern: &'a str, name: &str) -> Result<bool, Invalid> {
        let steps = &mut *self.comparison.steps;
        steps.take(1 + pattern.len() / 256)?;
        let compiled = match self.comparison.patterns.entry(pattern) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let compiled = Pattern::compile(pattern, steps)?;
                self.comparison
                    .bytes_left
                    .take(compiled.as_ref().map_or(0, |compiled| compiled.size))?;
                entry.insert(compiled)
            }
        };
        let Some(compiled) = compiled else { return Ok(true) };
        steps.take(compiled.steps_for(name))?;
        Ok(compiled.regex.is_match(name))
    }

    fn dependent_properties(&mut self) {
        let written = self.writer.node.get("dependentRequired");
        for (name, list) in
            self.reader.node.get("dependentRequired").as_object().into_iter().flatten()
        {
            let readers: HashSet<_> = strings(list).collect();
            let writers: HashSet<_> = strings(&written[name]).collect();
            let kind = if readers.is_subset(&writers) {
                continue;
            } else if writers.is_empty() {
                "DEPENDENCY_ARRAY_ADDED"
            } else if writers.is_subset(&readers) {
                "DEPENDENCY_ARRAY_EXTENDED"
            } else {
                "DEPENDENCY_ARRAY_CHANGED"
            };
            let description = "the {reader} schema requires properties beside this one that the \
                 {writer} one does not. Require the same ones";
            self.report(&format!("dependencies/{name}"), kind, description);
        }
    }

    fn dependent_schemas(&mut self) {
        for child in self.reader.node.all("dependentSchemas") {
            let path = format!("dependencies/{}", child.name);
            if let Some(written) = self.writer.named("dependentSchemas", &child.name) {
                self.descend(&path, self.reader.at(child.node), written);
            } else {
                let description =
                    "only the {reader} schema has this dependency. Use it in both or in neither";
                self.report(&path, "DEPENDENCY_SCHEMA_ADDED", description);
            }
        }
    }
}
