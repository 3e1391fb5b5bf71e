//! Resolves the imports, the names and the options of a schema. It reads only the schema's
//! references and the built-in files.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DescriptorPool, FileDescriptor};

use super::definition_checks::NAME_BYTES_MAX;
use super::file::{Dependency, File, Modifier, ROOT, with_header};
use super::size::{Size, limit};
use super::{builtin, malformed, options};
use crate::model::{Invalid, Source};

const TOKENS_PER_VISIBLE_FILE: usize = 5;

/// A schema whose names are resolved.
#[derive(Debug)]
pub(super) struct Linked {
    /// Its definitions. The pool of this file has the imported ones.
    pub(super) file: FileDescriptor,
    /// Its `import` statements. `file` also lists the files that those import publicly.
    pub(super) dependencies: Vec<Dependency>,
    /// Its source text, if `file` lacks its options. A printed text would lose them.
    pub(super) verbatim: Option<Arc<str>>,
}

impl Linked {
    /// Parses and links a schema.
    pub(super) fn new(source: &Source) -> Result<Self, Invalid> {
        let mut linker = Linker {
            source,
            size: Size::default(),
            pool: DescriptorPool::new(),
            exports: BTreeMap::new(),
        };
        let root = File::parse(ROOT, &source.text, &mut linker.size)?;
        for dependency in &root.dependencies {
            linker.import(&dependency.name)?;
        }
        let (pool, has_options) = linker.link_root(&root)?;
        let file = pool.get_file_by_name(ROOT).expect("the root was linked");
        let verbatim = (!has_options && root.sent.is_none()).then(|| source.text.clone());
        Ok(Self { file, dependencies: root.dependencies, verbatim })
    }

    /// Returns its descriptor in base64.
    pub(super) fn serialized(&self) -> String {
        let encoded = with_header(&self.file.encode_to_vec(), ROOT, &self.dependencies);
        BASE64_STANDARD.encode(encoded.expect("a linked descriptor is valid"))
    }
}

struct Linker<'a> {
    source: &'a Source,
    size: Size,
    pool: DescriptorPool,
    /// For each linked file, the files that its importers see: itself, and its public imports.
    exports: BTreeMap<String, BTreeSet<String>>,
}

impl Linker<'_> {
    /// Links a file after its imports. A chain of imports can be too long for recursion.
    fn import(&mut self, name: &str) -> Result<(), Invalid> {
        if self.exports.contains_key(name) {
            return Ok(());
        }
        let mut chain = vec![self.open(name)?];
        while let Some(file) = chain.pop() {
            let Some(next) = file
                .dependencies
                .iter()
                .find(|dependency| !self.exports.contains_key(&dependency.name))
            else {
                self.link_import(&file)?;
                continue;
            };
            let name = next.name.clone();
            chain.push(file);
            if chain.iter().any(|file| file.name == name) {
                return Err(malformed(format!(
                    "the file '{name}' imports itself. Remove the cycle"
                )));
            }
            chain.push(self.open(&name)?);
        }
        Ok(())
    }

    fn open(&mut self, name: &str) -> Result<File, Invalid> {
        limit(name.len(), "bytes in the name of an import", NAME_BYTES_MAX)?;
        if name == ROOT {
            return Err(malformed(format!(
                "'{ROOT}' is the name of the schema itself. Rename the import"
            )));
        }
        if let Some(proto) = builtin::well_known(name) {
            return Ok(File::new(name, proto));
        }
        if let Some(import) = self.source.imports.iter().find(|import| *import.name == *name) {
            return File::parse(name, &import.text, &mut self.size);
        }
        if let Some(text) = builtin::common(name) {
            return File::parse(name, &text, &mut self.size);
        }
        // Other registries accept an import without a reference, if no field needs its types.
        if self.source.is_stored && self.exports.len() < Source::IMPORTS_MAX {
            return Ok(File::new(name, FileDescriptorProto::default()));
        }
        Err(malformed(format!("the import '{name}' was not found. Add a reference with this name")))
    }

    /// An import was accepted before, and is never printed, so most of its options are ignored.
    fn link_import(&mut self, file: &File) -> Result<(), Invalid> {
        // The library visits the imports of each visible file.
        let exports =
            file.dependencies.iter().filter_map(|dependency| self.exports.get(&dependency.name));
        self.size
            .add_tokens(TOKENS_PER_VISIBLE_FILE * exports.map(BTreeSet::len).sum::<usize>())?;
        let linked = self.pool.add_file_descriptor_proto(self.essential(file));
        linked.map_err(|error| malformed(format!("{}: {error}", file.name)))?;
        let mut exports = self.visible(
            file.dependencies.iter().filter(|dependency| dependency.modifier == Modifier::Public),
        );
        exports.insert(file.name.clone());
        self.exports.insert(file.name.clone(), exports);
        Ok(())
    }

    /// Links the schema without its options first, because their cost depends on their types.
    /// Returns the pool, and whether it has the options.
    fn link_root(&self, root: &File) -> Result<(DescriptorPool, bool), Invalid> {
        let essential = self.essential(root);
        let essential_bytes = essential.encoded_len();
        let mut plain = self.pool.clone();
        plain.add_file_descriptor_proto(essential).map_err(malformed)?;

        let visible = self.visible(root.dependencies.iter()).into_iter();
        let visible: Vec<_> =
            visible.map(|name| Dependency { modifier: Modifier::None, name }).collect();
        let whole = match &root.sent {
            Some(sent) => with_header(sent, ROOT, &visible)?,
            None => self.with_visible_imports(root, root.proto.clone()).encode_to_vec(),
        };
        let mut pool = self.pool.clone();
        let linked = options::check_cost(&plain, whole.len().saturating_sub(essential_bytes))
            .and_then(|()| match root.sent {
                Some(_) => options::check_encoded(&plain, &whole),
                // The tokens and the nesting of a text were limited before it was parsed.
                None => Ok(()),
            })
            .and_then(|()| pool.decode_file_descriptor_proto(whole.as_slice()).map_err(malformed));
        match linked {
            Ok(()) => Ok((pool, true)),
            // Confluent's registry accepts a text with undefined options.
            Err(Invalid::Malformed(_)) if root.sent.is_none() => Ok((plain, false)),
            Err(_) if self.source.is_stored => Ok((plain, false)),
            Err(error) => Err(error),
        }
    }

    fn essential(&self, file: &File) -> FileDescriptorProto {
        self.with_visible_imports(file, options::essential(&file.proto))
    }

    /// Turns public imports into direct ones. The library misses indirect public imports, and takes
    /// exponential time for some others.
    fn with_visible_imports(&self, file: &File, proto: FileDescriptorProto) -> FileDescriptorProto {
        FileDescriptorProto {
            name: Some(file.name.clone()),
            dependency: self.visible(file.dependencies.iter()).into_iter().collect(),
            public_dependency: Vec::new(),
            weak_dependency: Vec::new(),
            syntax: proto.syntax.filter(|syntax| syntax == "proto3"),
            ..proto
        }
    }

    fn visible<'a>(&self, dependencies: impl Iterator<Item = &'a Dependency>) -> BTreeSet<String> {
        dependencies
            .filter_map(|dependency| self.exports.get(&dependency.name))
            .flatten()
            .cloned()
            .collect()
    }
}
