//! Runs an example as a reader would.

use super::page::Example;
use crate::peers::debian::Root;
use crate::peers::{install, maven, node_modules, python_packages};
use crate::process::{binary, remove_inherited_settings, run_checked, workspace};
use anyhow::{Context, Result, bail, ensure};
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

/// The time limit for an example.
const LIMIT: Duration = Duration::from_secs(120);
/// The time limit for building a client from scratch on two busy cores.
const BUILD_LIMIT: Duration = Duration::from_secs(1200);

/// Runs examples against one broker, in a temporary directory.
#[derive(Debug)]
pub struct Runner {
    broker: SocketAddr,
    dir: TempDir,
}

impl Runner {
    /// Creates a runner whose examples connect to the broker at `address`.
    pub fn against(address: SocketAddr) -> Result<Self> {
        let dir = TempDir::new().context("a directory for examples")?;
        fs::create_dir(dir.path().join("bin"))?;
        std::os::unix::fs::symlink(binary()?, dir.path().join("bin/sapwood"))?;
        Ok(Self { broker: address, dir })
    }

    /// Runs an example with the arguments of its `run:` comment, and checks its output.
    pub fn run(&self, example: &Example, run_arguments: &str) -> Result<()> {
        let printed = self
            .output(example, run_arguments)
            .with_context(|| format!("{} ({run_arguments})", example.place))?;
        for text in &example.prints {
            let place = &example.place;
            ensure!(
                printed.contains(text),
                "{place} ({run_arguments}) does not print {text:?}:\n{printed}"
            );
        }
        Ok(())
    }

    fn output(&self, example: &Example, run_arguments: &str) -> Result<String> {
        let mut words = run_arguments.split_whitespace();
        let kind = words.next().unwrap_or_default();
        let arguments: Vec<&str> = words.collect();
        let text = self.with_broker_address(&example.text);
        let mut command = match kind {
            "shell" => self.shell(&text, &[])?,
            "kcat" => self.kcat(&text)?,
            "python" => self.python(&text, &arguments)?,
            "node" => self.node(&text, &arguments)?,
            "java" => self.java(&text, &arguments)?,
            "go" => self.go(&text, arguments.first().context("no peer is named")?)?,
            "rust" => self.rust(&text, arguments.first().context("no peer is named")?)?,
            "check-config" => self.check_config(&text)?,
            other => bail!("unknown way to run an example: {other}"),
        };
        run_checked(kind, command.current_dir(self.dir.path()), LIMIT)
    }

    /// Replaces the documented broker address with that of the broker under test.
    fn with_broker_address(&self, text: &str) -> String {
        let address = self.broker.to_string();
        text.replace("localhost:9092", &address).replace("127.0.0.1:9092", &address)
    }

    fn file(&self, name: &str, text: &str) -> Result<PathBuf> {
        let path = self.dir.path().join(name);
        fs::write(&path, text).with_context(|| format!("write {name}"))?;
        Ok(path)
    }

    fn shell(&self, text: &str, more: &[&Path]) -> Result<Command> {
        let mut bash = Command::new("bash");
        bash.args(["--norc", "-euo", "pipefail"]).arg(self.file("example.sh", text)?);
        let bin = self.dir.path().join("bin");
        let path = std::env::var_os("PATH").unwrap_or_default();
        let before = more.iter().map(|dir| dir.to_path_buf()).chain([bin]);
        bash.env("PATH", std::env::join_paths(before.chain(std::env::split_paths(&path)))?);
        remove_inherited_settings(&mut bash);
        bash.env("SAPWOOD_BROKERS", self.broker.to_string());
        // The example may create profiles: give it its own home directory.
        bash.env("HOME", self.dir.path()).env_remove("XDG_CONFIG_HOME");
        Ok(bash)
    }

    fn kcat(&self, text: &str) -> Result<Command> {
        let root = Root::unpacked("kcat", &["kcat", "librdkafka1", "libyajl2"])?;
        let mut command = self.shell(text, &[&root.path("usr/bin")])?;
        let library = format!("usr/lib/{}-linux-gnu", std::env::consts::ARCH);
        command.env("LD_LIBRARY_PATH", root.path(&library));
        Ok(command)
    }

    fn python(&self, text: &str, packages: &[&str]) -> Result<Command> {
        // Use the same directory name as the test client in `tests/peers` that uses these packages,
        // so that they are installed only once.
        let first = packages.first().context("no package is named")?;
        let name = first.split("==").next().unwrap_or(first);
        let mut python = Command::new("python3");
        python.arg(self.file("example.py", text)?);
        python.env("PYTHONPATH", python_packages(name, packages)?);
        Ok(python)
    }

    fn node(&self, text: &str, packages: &[&str]) -> Result<Command> {
        let name = packages.join("-").replace(['@', '/'], "-");
        let mut node = Command::new("node");
        node.arg(self.file("example.js", text)?);
        let modules = node_modules(&format!("doc-{name}"), packages)?;
        node.env("NODE_PATH", modules.join("node_modules"));
        Ok(node)
    }

    /// A single-file program, which `java` compiles itself.
    fn java(&self, text: &str, artifacts: &[&str]) -> Result<Command> {
        let name = artifacts.join("-").replace([':', '.'], "-");
        let jars = maven(&format!("doc-{name}"), artifacts)?;
        let mut java = Command::new("java");
        java.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp"]);
        java.arg(format!("{}/*", jars.display())).arg(self.file("Example.java", text)?);
        Ok(java)
    }

    /// A program that uses the modules pinned by the test client `name` in `tests/peers`.
    fn go(&self, text: &str, name: &str) -> Result<Command> {
        let peer = install::always(&format!("doc-go-{name}"), |dir| {
            let sources = workspace().join("tests/peers").join(name);
            for file in ["go.mod", "go.sum"] {
                fs::copy(sources.join(file), dir.join(file)).context("copy the peer's modules")?;
            }
            fs::write(dir.join("main.go"), text)?;
            let mut go = Command::new("go");
            go.current_dir(dir).env("GOTOOLCHAIN", "local").env("CGO_ENABLED", "0");
            run_checked(
                "go build",
                go.args(["build", "-mod=mod", "-o", "example", "."]),
                BUILD_LIMIT,
            )
            .map(drop)
        })?;
        Ok(Command::new(peer.join("example")))
    }

    /// A program that uses the packages pinned by the test client `name`. The two share a target
    /// directory, so the packages compile once.
    fn rust(&self, text: &str, name: &str) -> Result<Command> {
        let peer = install::always(&format!("rust-{name}"), |dir| {
            let sources = workspace().join("tests/peers").join(name);
            let crate_dir = dir.join("example");
            fs::create_dir_all(crate_dir.join("src"))?;
            let manifest = fs::read_to_string(sources.join("Cargo.toml"))?;
            let renamed = manifest.replace("name = \"peer\"", "name = \"example\"");
            fs::write(crate_dir.join("Cargo.toml"), renamed)?;
            fs::copy(sources.join("Cargo.lock"), crate_dir.join("Cargo.lock"))?;
            fs::write(crate_dir.join("src/main.rs"), text)?;
            let mut cargo = Command::new(env!("CARGO"));
            cargo.current_dir(crate_dir).args(["build", "--quiet", "--locked", "--target-dir"]);
            run_checked("cargo build", cargo.arg(dir), BUILD_LIMIT).map(drop)
        })?;
        Ok(Command::new(peer.join("debug/example")))
    }

    /// A broker configuration, which must pass `check-config --strict`.
    fn check_config(&self, text: &str) -> Result<Command> {
        let file = self.file("server.properties", text)?;
        let mut command = crate::process::sapwood_command()?;
        command.args(["server", "check-config", "--strict"]).arg(file);
        Ok(command)
    }
}
