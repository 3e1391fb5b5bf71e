//! The users and feature levels that a new cluster begins with, if its metadata dir was formatted
//! with them:
//! `kafka-storage.sh format --add-scram 'SCRAM-SHA-256=[name=ada,password=hers]' --feature group.version=0`
//! (KIP-900, KIP-1022).

use std::collections::BTreeMap;
use std::io;
use std::num::NonZeroU32;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::sasl::Jaas;
use client::sasl::scram::{Keys, ScramHash};
use config::Secret;
use engine::controller::UserChange;
use engine::metadata::ScramCredential;
use engine::metadata::codec::{Field, Reader};
use storage::dir::OpenError;
use storage::disk::{AnyDisk, Disk, read_file, write_file};
use uuid::Uuid;

/// The file in the metadata dir that stores the bootstrap metadata.
const FILE_NAME: &str = "sapwood-bootstrap-metadata";

/// The version of that file's format. Version 0 has no feature levels.
const VERSION: u8 = 1;

/// The default number of iterations for salting a password.
const ITERATIONS: u32 = 4_096;

/// The users and feature levels with which a new cluster begins.
#[derive(Clone, Debug, Default)]
pub struct BootstrapMetadata {
    pub(super) users: Vec<UserChange>,
    /// The features whose initial level is below the highest supported level.
    pub(super) levels: Vec<(String, i16)>,
}

impl BootstrapMetadata {
    /// Parses one user from each string. The error is the first invalid string.
    pub fn new(texts: &[String], levels: Vec<(String, i16)>) -> Result<Self, String> {
        let mut users: BTreeMap<String, UserChange> = BTreeMap::new();
        for text in texts {
            let (name, hash, credential) = parse_user(text).ok_or_else(|| text.clone())?;
            let change = UserChange { user: name.as_str().into(), credentials: Vec::new() };
            let user = users.entry(name).or_insert(change);
            // As in Kafka, the last password for a mechanism wins.
            user.credentials.retain(|(other, _)| *other != hash);
            user.credentials.push((hash, Some(credential)));
        }
        Ok(Self { users: users.into_values().collect(), levels })
    }

    /// Adds the users of `initial.scram.users`, unless the dir was formatted with them.
    pub(super) fn with_users(mut self, line: Option<&Secret>) -> Self {
        let jaas = line.and_then(|line| Jaas::parse(line.reveal()).ok()).unwrap_or_default();
        let iterations = NonZeroU32::new(ITERATIONS).expect("it is not 0");
        for (option, password) in &jaas.options {
            let Some(name) = option.strip_prefix("user_") else { continue };
            let credential = |hash: ScramHash| {
                let salt = Uuid::new_v4().into_bytes().to_vec();
                let keys = Keys::of(hash, &hash.salt(password, &salt, iterations));
                (hash, Some(ScramCredential { salt, iterations: ITERATIONS, keys }))
            };
            if self.users.iter().all(|known| *known.user != *name) {
                let credentials = ScramHash::ALL.map(credential).into();
                self.users.push(UserChange { user: name.into(), credentials });
            }
        }
        self
    }

    /// Stores the bootstrap metadata in a metadata dir that has no log yet.
    pub fn write(&self, dir: &Path) -> io::Result<()> {
        if self.users.is_empty() && self.levels.is_empty() {
            return Ok(());
        }
        let mut bytes = vec![VERSION];
        self.users.put(&mut bytes);
        self.levels.put(&mut bytes);
        write_file(&AnyDisk::OS, &dir.join(FILE_NAME), &bytes)?;
        AnyDisk::OS.sync_dir(dir)
    }

    /// Reads the bootstrap metadata from a metadata dir.
    pub(super) fn read(disk: &AnyDisk, dir: &Path) -> Result<Self, OpenError> {
        let operation = "read sapwood-bootstrap-metadata";
        let failed = |error| OpenError::Io { path: dir.into(), operation, error };
        let bytes = match read_file(disk, &dir.join(FILE_NAME)) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            Err(error) => return Err(failed(error)),
        };
        let corrupt = || failed(io::Error::new(io::ErrorKind::InvalidData, "it is damaged"));
        let [version @ 0..=VERSION, fields @ ..] = bytes.as_slice() else { return Err(corrupt()) };
        let mut fields = Reader::new(fields);
        let users = Vec::take(&mut fields).map_err(|_| corrupt())?;
        let levels = if *version == 0 { Ok(Vec::new()) } else { Vec::take(&mut fields) };
        Ok(Self { users, levels: levels.map_err(|_| corrupt())? })
    }
}

fn parse_user(text: &str) -> Option<(String, ScramHash, ScramCredential)> {
    let (mechanism, rest) = text.trim().split_once('=')?;
    let hash = ScramHash::ALL.into_iter().find(|hash| hash.mechanism() == mechanism)?;
    let parts = rest.trim().strip_prefix('[')?.strip_suffix(']')?;
    let parts: BTreeMap<&str, &str> = parts
        .split(',')
        .filter_map(|part| part.split_once('='))
        .map(|(key, value)| (key.trim(), value.trim().trim_matches('"')))
        .collect();
    let get = |key: &str| parts.get(key).copied().filter(|value| !value.is_empty());
    let iterations = match get("iterations") {
        Some(count) => count.parse().ok()?,
        None => NonZeroU32::new(ITERATIONS)?,
    };
    let salt = match get("salt") {
        Some(salt) => STANDARD.decode(salt).ok()?,
        None => Uuid::new_v4().into_bytes().to_vec(),
    };
    let salted = match (get("password"), get("saltedpassword")) {
        (Some(password), None) => hash.salt(password, &salt, iterations),
        // A salted password is useless without its salt.
        (None, Some(salted)) if get("salt").is_some() => STANDARD.decode(salted).ok()?,
        _ => return None,
    };
    let keys = Keys::of(hash, &salted);
    let credential = ScramCredential { salt, iterations: iterations.get(), keys };
    Some((get("name")?.to_owned(), hash, credential))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_has_a_credential_for_each_mechanism() {
        let texts = [
            "SCRAM-SHA-256=[name=ada,password=hers]",
            "SCRAM-SHA-512=[name=ada,iterations=8192,salt=\"c2FsdA==\",password=hers]",
            "SCRAM-SHA-512=[name=bob,salt=c2FsdA==,saltedpassword=AAAA]",
        ];
        let users = BootstrapMetadata::new(&texts.map(str::to_owned), Vec::new())
            .expect("they can be read");
        let counts: Vec<usize> = users.users.iter().map(|user| user.credentials.len()).collect();
        assert_eq!(counts, [2, 1]);
        let bad =
            ["", "MD5=[name=a,password=b]", "SCRAM-SHA-256=[name=a]", "SCRAM-SHA-256=[password=a]"];
        assert!(
            bad.iter().all(|bad| BootstrapMetadata::new(&[(*bad).to_owned()], Vec::new()).is_err())
        );
    }
}
