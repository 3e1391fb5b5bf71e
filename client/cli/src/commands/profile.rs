//! `sapwood profile …`: named clusters, with their addresses and settings.

use std::io::Write;
use std::path::{self, Path, PathBuf};

use clap::{Args, Subcommand};
use client::address::Address;
use client::settings::Settings;

use crate::brokers::warn_of_unknown_keys;
use crate::failure::Failure;
use crate::output::{Cell, Column, Listing, OutputArgs, Page};
use crate::parse::key_value;
use crate::profiles::{Profile as StoredProfile, Profiles};

/// Manage profiles.
#[derive(Debug, Subcommand)]
pub enum Profile {
    /// Create a profile, and use it from now on
    Create(Create),
    /// Use a profile by default
    Use(Named),
    /// List the profiles
    #[command(visible_alias = "ls")]
    List(List),
    /// Show a profile
    Show(Show),
    /// Print the name of the profile in use
    Current,
    /// Change the brokers and settings of a profile
    Edit(Edit),
    /// Rename a profile
    Rename(Rename),
    /// Delete profiles
    #[command(visible_alias = "rm")]
    Delete(Delete),
    /// Print the name of the current profile for use in a shell prompt, or nothing if there is none
    Prompt,
}

/// The arguments of `create`.
#[derive(Debug, Args)]
pub struct Create {
    /// Name of the profile
    #[arg(value_parser = name)]
    name: String,
    #[command(flatten)]
    content: Content,
}

/// The arguments of `edit`.
#[derive(Debug, Args)]
pub struct Edit {
    /// Name of the profile
    name: String,
    #[command(flatten)]
    content: Content,
    /// Setting to remove; may be given more than once
    #[arg(long, value_name = "KEY")]
    unset: Vec<String>,
}

/// The content of a profile.
#[derive(Debug, Args)]
pub(super) struct Content {
    /// Bootstrap brokers, separated by commas
    #[arg(short, long, visible_alias = "bootstrap-server", value_name = "HOST:PORT,…")]
    brokers: Option<String>,
    /// Client setting, by its name in Java's client or librdkafka; may be given more than once
    #[arg(short = 'X', long = "setting", value_name = "KEY=VALUE", value_parser = key_value)]
    settings: Vec<(String, String)>,
    /// File in .properties format whose brokers and settings, including secrets, are copied into
    /// the profile
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
}

/// The arguments of `use`.
#[derive(Debug, Args)]
pub struct Named {
    /// Name of the profile
    name: String,
}

/// The arguments of `delete`.
#[derive(Debug, Args)]
pub struct Delete {
    /// Names of the profiles
    #[arg(required = true, value_name = "NAME")]
    names: Vec<String>,
}

/// The arguments of `rename`.
#[derive(Debug, Args)]
pub struct Rename {
    /// Name of the profile
    from: String,
    /// New name
    #[arg(value_parser = name)]
    to: String,
}

/// The arguments of `list`.
#[derive(Debug, Args)]
pub struct List {
    #[command(flatten)]
    output: OutputArgs,
}

/// The arguments of `show`.
#[derive(Debug, Args)]
pub struct Show {
    /// Name of the profile [default: the one in use]
    name: Option<String>,
    #[command(flatten)]
    output: OutputArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("name"),
    Column::text("current").essential(),
    Column::prose("brokers"),
    Column::number("settings"),
];
const SETTINGS: &[Column] = &[Column::text("key"), Column::prose("value").essential()];

impl Profile {
    pub(super) fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let profiles = Profiles::load()?;
        match self {
            Self::Create(create) => create.run(profiles, out),
            Self::Use(named) => choose(profiles, &named.name, out),
            Self::List(list) => list.run(&profiles, out),
            Self::Show(show) => show.run(&profiles, out),
            Self::Current => current(&profiles, out),
            Self::Edit(edit) => edit.run(profiles, out),
            Self::Rename(rename) => rename.run(profiles, out),
            Self::Delete(delete) => delete.run(profiles, out),
            Self::Prompt => {
                profiles.in_use().map_or(Ok(()), |(name, _)| writeln!(out, "({name})"))?;
                Ok(())
            }
        }
    }
}

impl Content {
    /// Validates the arguments, and stores them in a profile.
    fn put(mut self, profile: &mut StoredProfile) -> Result<(), Failure> {
        if let Some(path) = self.command_config.take() {
            self.merge(&path)?;
        }
        if let Some(brokers) = self.brokers {
            Address::parse_list(&brokers)?;
            profile.brokers = Some(brokers);
        }
        for (key, value) in self.settings {
            Settings::default().set(&key, &value)?;
            profile.settings.insert(key, value);
        }
        Ok(())
    }

    /// Adds the brokers and settings of a file. The flags take precedence, even if they use another
    /// name for a setting.
    fn merge(&mut self, path: &Path) -> Result<(), Failure> {
        let mut merged = Settings::default();
        merged.read(path)?;
        warn_of_unknown_keys(path, &merged);
        for (key, value) in self.settings.drain(..) {
            merged.set(&key, &value)?;
        }
        for (key, value) in merged.iter() {
            if key == "bootstrap.servers" {
                self.brokers.get_or_insert_with(|| value.to_owned());
                continue;
            }
            // A profile is used from any directory, so it needs the absolute paths of files.
            let file = path::absolute(value)
                .ok()
                .filter(|file| key.ends_with(".location") && file.exists());
            let value = file.map_or_else(|| value.to_owned(), |file| file.display().to_string());
            self.settings.push((key.to_owned(), value));
        }
        Ok(())
    }
}

impl Create {
    fn run(self, mut profiles: Profiles, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        if profiles.profiles.contains_key(&self.name) {
            let what = format!("profile \"{}\" already exists", self.name);
            return Err(Failure::existing(what).advise("`sapwood profile edit` changes it"));
        }
        let mut profile = StoredProfile::default();
        self.content.put(&mut profile)?;
        profiles.profiles.insert(self.name.clone(), profile);
        profiles.current = Some(self.name.clone());
        profiles.save()?;
        Ok(writeln!(out, "created profile \"{}\" and selected it", self.name)?)
    }
}

fn choose(mut profiles: Profiles, name: &str, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
    profiles.named(name)?;
    profiles.current = Some(name.to_owned());
    profiles.save()?;
    Ok(writeln!(out, "using profile \"{name}\"")?)
}

fn current(profiles: &Profiles, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
    match profiles.in_use() {
        Some((name, _)) => Ok(writeln!(out, "{name}")?),
        None => Err(Failure::missing("no profile is in use").advise("`sapwood profile use NAME`")),
    }
}

impl List {
    fn run(self, profiles: &Profiles, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let current = profiles.in_use().map(|(name, _)| name);
        let mut listing = Listing::new(COLUMNS);
        for (name, profile) in &profiles.profiles {
            listing.row([
                name.as_str().into(),
                (current == Some(name)).into(),
                profile.brokers.as_deref().into(),
                profile.settings.len().into(),
            ]);
        }
        Ok(self.output.print(out, &listing)?)
    }
}

impl Show {
    fn run(self, profiles: &Profiles, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let (name, profile) = match &self.name {
            Some(name) => (name.as_str(), profiles.named(name)?),
            None => match profiles.in_use() {
                Some(found) => found,
                None => return current(profiles, out),
            },
        };
        let mut settings = Listing::new(SETTINGS);
        for (key, value) in &profile.settings {
            let cell = if Settings::is_secret(key) {
                Cell::shown(None::<&str>, "(secret)")
            } else {
                Cell::setting(key, Some(value))
            };
            settings.row([key.as_str().into(), cell]);
        }
        let page = Page::new("profile", name)
            .fact("brokers", profile.brokers.as_deref())
            .part("settings", settings);
        Ok(self.output.print_page(out, &page)?)
    }
}

impl Edit {
    fn run(self, mut profiles: Profiles, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let mut profile = profiles.named(&self.name)?.clone();
        self.content.put(&mut profile)?;
        for key in &self.unset {
            if profile.settings.remove(key).is_none() {
                let what = format!("profile \"{}\" does not set \"{key}\"", self.name);
                return Err(Failure::missing(what));
            }
        }
        profiles.profiles.insert(self.name.clone(), profile);
        profiles.save()?;
        Ok(writeln!(out, "changed profile \"{}\"", self.name)?)
    }
}

impl Rename {
    fn run(self, mut profiles: Profiles, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let profile = profiles.named(&self.from)?.clone();
        if profiles.profiles.contains_key(&self.to) {
            let what = format!("profile \"{}\" already exists", self.to);
            return Err(Failure::existing(what));
        }
        profiles.profiles.remove(&self.from);
        profiles.profiles.insert(self.to.clone(), profile);
        if profiles.current.as_ref() == Some(&self.from) {
            profiles.current = Some(self.to.clone());
        }
        profiles.save()?;
        Ok(writeln!(out, "renamed profile \"{}\" to \"{}\"", self.from, self.to)?)
    }
}

impl Delete {
    fn run(self, mut profiles: Profiles, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        for name in &self.names {
            profiles.named(name)?;
        }
        profiles.profiles.retain(|name, _| !self.names.contains(name));
        profiles.current = profiles.current.filter(|name| !self.names.contains(name));
        profiles.save()?;
        for name in &self.names {
            writeln!(out, "deleted profile \"{name}\"")?;
        }
        Ok(())
    }
}

/// Validates the name of a profile, which must not need quotes in a shell.
fn name(text: &str) -> Result<String, String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if !text.is_empty() && text.chars().all(is_plain) {
        Ok(text.to_owned())
    } else {
        Err("use letters, digits, '-', '_' and '.'".into())
    }
}
