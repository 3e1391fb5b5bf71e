//! Prints a descriptor as source text, in the layout of Confluent's registry.
//!
//! A descriptor has no comments, and does not say how its author spelled a type's name or ordered
//! its options. So a text and its descriptor give the same result.

mod field;
mod message;
mod names;
mod option;
mod text;

use prost_reflect::{EnumDescriptor, FileDescriptor, MethodDescriptor, ServiceDescriptor, Syntax};

use self::message::Nested;
use self::names::Names;
use self::option::quoted;
use self::text::Text;
use super::file::{Dependency, Modifier};
use super::linker::Linked;

/// Returns the text that a registry stores.
pub(super) fn stored(schema: &Linked) -> String {
    print(schema, false)
}

/// Returns the text with full names, and with its imports, fields, values and options sorted.
pub(super) fn normalized(schema: &Linked) -> String {
    print(schema, true)
}

fn print(schema: &Linked, is_normalized: bool) -> String {
    if let Some(text) = &schema.verbatim {
        return text.to_string();
    }
    let file = &schema.file;
    let mut printer = Printer {
        file,
        is_normalized,
        names: Names::of(file.parent_pool()),
        text: Text::default(),
    };
    printer.header(schema.dependencies.clone());
    printer.definitions();
    printer.text.finish()
}

struct Printer<'a> {
    file: &'a FileDescriptor,
    is_normalized: bool,
    names: Names,
    text: Text,
}

impl Printer<'_> {
    fn header(&mut self, mut dependencies: Vec<Dependency>) {
        let package = self.file.package_name();
        match self.file.syntax() {
            Syntax::Proto3 => self.text.line("syntax = \"proto3\";"),
            Syntax::Proto2 if self.is_normalized => {}
            Syntax::Proto2 => self.text.line("syntax = \"proto2\";"),
        }
        if !package.is_empty() {
            self.text.line(&format!("package {package};"));
        }
        if self.is_normalized {
            dependencies.sort();
        }
        self.text.section(dependencies.len());
        for Dependency { modifier, name } in dependencies {
            let modifier = match modifier {
                Modifier::None => "",
                Modifier::Public => "public ",
                Modifier::Weak => "weak ",
            };
            self.text.line(&format!("import {modifier}{};", quoted(&name)));
        }
        self.option_section(package, &self.file.options());
    }

    fn definitions(&mut self) {
        let file = self.file;
        let extensions: Vec<_> = file.extensions().map(Into::into).collect();
        let mut nested = Nested::new(file.messages(), &extensions);
        self.text.section(nested.remaining() + file.enums().len());
        self.messages_before_next_group(&mut nested);
        for enumeration in file.enums() {
            self.enumeration(&enumeration);
        }
        self.extensions(file.package_name(), extensions, &mut nested);
        self.remaining_messages(nested);
        self.text.section(file.services().len());
        for service in file.services() {
            self.service(&service);
        }
    }

    fn enumeration(&mut self, definition: &EnumDescriptor) {
        let scope = definition.full_name();
        self.text.open(&format!("enum {} {{", definition.name()));
        let proto = definition.enum_descriptor_proto();
        let ranges = proto.reserved_range.iter().map(|range| (range.start(), range.end()));
        self.reserved(ranges.collect(), i32::MAX, &proto.reserved_name);
        let options = definition.options();
        let options = self.options(scope, &options);
        self.option_statements(&options);
        // The library lists the values by number. The first declared one is the default.
        let declared =
            proto.value.iter().filter_map(|value| definition.get_value_by_name(value.name()));
        let mut values: Vec<_> = declared.collect();
        if self.is_normalized {
            // In proto3, zero must come before negative numbers.
            let is_proto3 = self.file.syntax() == Syntax::Proto3;
            values.sort_by_key(|value| {
                (is_proto3 && value.number() != 0, value.number(), value.name().to_owned())
            });
        }
        for value in values {
            self.text.push(&format!("{} = {}", value.name(), value.number()));
            self.option_list(&self.options(scope, &value.options()));
            self.text.line(";");
        }
        self.text.end_definition();
    }

    /// Prints inclusive ranges of numbers, and names.
    fn reserved(&mut self, ranges: Vec<(i32, i32)>, max: i32, names: &[String]) {
        self.ranges("reserved", ranges, max);
        let mut names: Vec<_> = names.iter().collect();
        if self.is_normalized {
            names.sort();
        }
        for name in names {
            self.text.line(&format!("reserved {};", quoted(name)));
        }
    }

    fn ranges(&mut self, keyword: &str, mut ranges: Vec<(i32, i32)>, max: i32) {
        if self.is_normalized {
            ranges.sort_unstable();
        }
        for (first, last) in ranges {
            self.text.line(&match last {
                _ if last == first => format!("{keyword} {first};"),
                _ if last >= max => format!("{keyword} {first} to max;"),
                _ => format!("{keyword} {first} to {last};"),
            });
        }
    }

    fn service(&mut self, service: &ServiceDescriptor) {
        self.text.open(&format!("service {} {{", service.name()));
        self.option_section(service.full_name(), &service.options());
        self.text.section(service.methods().len());
        for method in service.methods() {
            self.method(service.full_name(), &method);
        }
        self.text.end_definition();
    }

    fn method(&mut self, scope: &str, method: &MethodDescriptor) {
        let stream = |is_stream| if is_stream { "stream " } else { "" };
        let input = method.input();
        let output = method.output();
        self.text.push(&format!(
            "rpc {} ({}{}) returns ({}{})",
            method.name(),
            stream(method.is_client_streaming()),
            self.type_name(scope, input.full_name()),
            stream(method.is_server_streaming()),
            self.type_name(scope, output.full_name()),
        ));
        let options = method.options();
        let options = self.options(scope, &options);
        if !options.is_empty() {
            self.text.open(" {");
            self.option_statements(&options);
            self.text.close("}");
        }
        self.text.line(";");
    }

    fn type_name(&self, scope: &str, full_name: &str) -> String {
        if self.is_normalized {
            return format!(".{full_name}");
        }
        self.names.shortest(scope, self.file.package_name(), full_name)
    }
}
