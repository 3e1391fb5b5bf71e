//! Installs the packages of each peer (a real client or tool) with the package manager of its
//! language.

use super::{conda, install};
use crate::process::{run_checked, workspace};
use anyhow::{Context, Result};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{env, fs, io};

/// A logger to standard error, for Java programs that do not include one.
pub(super) const JAVA_LOGGER: &str = "org.slf4j:slf4j-simple:1.7.36";
/// The time limit for a download, or a build from scratch on two busy cores.
pub(super) const LIMIT: Duration = Duration::from_secs(1200);

/// Installs these packages (`name==version`), and returns a directory for `PYTHONPATH`.
pub fn python_packages(name: &str, packages: &[&str]) -> Result<PathBuf> {
    pip_install(Path::new("python3"), name, packages)
}

/// Installs these packages for Python 3.11, and returns a command that runs that version with them.
pub fn old_python_with(name: &str, packages: &[&str]) -> Result<Command> {
    let interpreter = conda::old_python()?;
    let installed = pip_install(&interpreter, &format!("{name}-python-3.11"), packages)?;
    let mut python = Command::new(interpreter);
    python.env("PYTHONPATH", installed);
    Ok(python)
}

fn pip_install(interpreter: &Path, name: &str, packages: &[&str]) -> Result<PathBuf> {
    install::once(name, &packages.join(" "), |dir| {
        let mut pip = Command::new(interpreter);
        pip.args(["-m", "pip", "install", "--quiet", "--no-cache-dir", "--target"])
            .arg(dir)
            .args(packages);
        run_checked("pip install", &mut pip, LIMIT).map(drop)
    })
}

/// Installs these packages (`name@version`), and returns the directory that holds their
/// `node_modules`.
pub fn node_modules(name: &str, packages: &[&str]) -> Result<PathBuf> {
    install::once(name, &packages.join(" "), |dir| npm_install(dir, packages))
}

/// Installs these packages into the `node_modules` of `dir`, without running their install scripts.
pub(super) fn npm_install(dir: &Path, packages: &[&str]) -> Result<()> {
    let mut npm = Command::new("npm");
    npm.args([
        "install",
        "--no-save",
        "--no-package-lock",
        "--no-audit",
        "--no-fund",
        "--ignore-scripts",
        "--prefix",
    ]);
    run_checked("npm install", npm.arg(dir).args(packages), LIMIT).map(drop)
}

/// Returns a directory with the jars of these artifacts (`group:artifact:version`, optionally with
/// a classifier) and their dependencies.
pub fn maven(name: &str, artifacts: &[&str]) -> Result<PathBuf> {
    let list: String = artifacts.iter().map(|artifact| element("dependency", artifact)).collect();
    let project = format!("<dependencies>{list}</dependencies>");
    install::once(name, &artifacts.join(" "), |dir| run_maven(dir, &project, "copy-dependencies"))
}

/// Like [`maven`], but without dependencies, and the artifacts may be several versions of one
/// library.
pub(super) fn maven_jars(name: &str, artifacts: &[String]) -> Result<PathBuf> {
    let list: String = artifacts.iter().map(|artifact| element("artifactItem", artifact)).collect();
    let project = format!(
        "<build><plugins><plugin><artifactId>maven-dependency-plugin</artifactId>\
         <configuration><artifactItems>{list}</artifactItems></configuration></plugin></plugins></build>"
    );
    install::once(name, &artifacts.join(" "), |dir| run_maven(dir, &project, "copy"))
}

/// Runs a goal of Maven's dependency plugin, which copies jars to `dir`.
fn run_maven(dir: &Path, project: &str, goal: &str) -> Result<()> {
    let pom = dir.join("pom.xml");
    let text = format!(
        "<project><modelVersion>4.0.0</modelVersion><groupId>sapwood.peers</groupId><artifactId>peer</artifactId>\
         <version>1</version>{project}</project>"
    );
    fs::write(&pom, text).context("write the pom")?;
    let mut mvn = Command::new("mvn");
    // A short run does not profit from the optimizing compiler.
    let options = env::var("MAVEN_OPTS").unwrap_or_default();
    mvn.env("MAVEN_OPTS", format!("-XX:TieredStopAtLevel=1 {options}"));
    mvn.args(["--batch-mode", "--quiet", "--file"]).arg(&pom).arg(format!("dependency:{goal}"));
    run_checked("mvn", mvn.arg(format!("-DoutputDirectory={}", dir.display())), LIMIT).map(drop)
}

fn element(tag: &str, artifact: &str) -> String {
    let names = ["groupId", "artifactId", "version", "classifier"];
    let parts = names.iter().zip(artifact.split(':'));
    let parts: String = parts.map(|(name, part)| format!("<{name}>{part}</{name}>")).collect();
    format!("<{tag}>{parts}</{tag}>")
}

/// Builds the Go program under `tests/peers/<source>` with the modules that its `go.mod` pins.
pub fn go_program(source: &str) -> Result<PathBuf> {
    let dir = install::always(&format!("go-{source}"), |dir| {
        let mut go = Command::new("go");
        go.current_dir(sources(source)).env("GOTOOLCHAIN", "local").env("CGO_ENABLED", "0");
        run_checked(
            "go build",
            go.args(["build", "-trimpath", "-o"]).arg(dir.join("peer")).arg("."),
            LIMIT,
        )
        .map(drop)
    })?;
    Ok(dir.join("peer"))
}

/// Builds the Rust program under `tests/peers/<source>`, a separate package with its own lock file.
pub fn rust_program(source: &str) -> Result<PathBuf> {
    let dir = install::always(&format!("rust-{source}"), |dir| {
        let mut cargo = Command::new(env!("CARGO"));
        cargo
            .current_dir(sources(source))
            .args(["build", "--quiet", "--locked", "--target-dir"])
            .arg(dir);
        run_checked("cargo build", &mut cargo, LIMIT).map(drop)
    })?;
    Ok(dir.join("debug").join("peer"))
}

/// The directory with the sources of a peer program.
pub(super) fn sources(name: &str) -> PathBuf {
    workspace().join("tests").join("peers").join(name)
}

/// Compiles the Java program `class` under `tests/peers/<source>`, and the classes there that it
/// uses, against the jars in `jars`. Returns the class path.
pub fn java_classes(name: &str, source: &str, class: &str, jars: &Path) -> Result<String> {
    let source = sources(source);
    let files = java_files(&source).context("list the Java sources")?;
    let recipe: String = files.iter().filter_map(|file| fs::read_to_string(file).ok()).collect();
    let classes = install::once(&format!("{name}-{class}"), &recipe, |dir| {
        // Old releases of clients run on Java 17: see `conda::old_java`.
        let mut javac = Command::new("javac");
        javac
            .args(["-J-XX:TieredStopAtLevel=1", "--release", "17", "-cp"])
            .arg(format!("{}/*", jars.display()));
        javac.arg("-sourcepath").arg(&source).arg("-d").arg(dir);
        run_checked("javac", javac.arg(source.join(format!("{class}.java"))), LIMIT).map(drop)
    })?;
    Ok(format!("{}:{}/*", classes.display(), jars.display()))
}

fn java_files(source: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files: Vec<PathBuf> = fs::read_dir(source)?
        .filter_map(|entry| entry.ok().map(|entry| entry.path()))
        .filter(|path| path.extension().is_some_and(|extension| extension == "java"))
        .collect();
    files.sort();
    Ok(files)
}
