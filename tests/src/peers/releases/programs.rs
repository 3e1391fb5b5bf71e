//! The programs that run the steps, and how each is installed with a release of its library.

use super::{Releases, is_at_least};
use crate::peers::{commands, conda, install};
use crate::process::run_checked;
use anyhow::{Context, Result};
use std::fs;
use std::path::Path;
use std::process::Command;

/// The module path in the sources of the sarama program.
const SARAMA: &str = "github.com/IBM/sarama";
/// The packages of the JDK that Spark's own launcher opens, as far as these steps need them.
const SPARK_OPENS: [&str; 6] =
    ["java.lang", "java.lang.invoke", "java.net", "java.nio", "java.util", "sun.nio.ch"];

/// A program under `tests/peers/releases/`.
#[derive(Debug, Clone, Copy)]
pub enum Program {
    /// Kafka's Java client. All releases run in one JVM.
    Java,
    /// Spark's structured streaming.
    Spark,
    /// KafkaJS.
    KafkaJs,
    /// The Go module with this path.
    Go(&'static str),
    /// The Python package with this name. Its releases before 2.0 run on Python 3.6, and the others
    /// on 3.11.
    Python(&'static str),
}

impl Program {
    pub(super) fn releases_per_process(self) -> usize {
        if matches!(self, Self::Java) { usize::MAX } else { 1 }
    }

    /// Installs the program for one process, and returns its command.
    pub(super) fn install(self, releases: &Releases, versions: &[&str]) -> Result<Command> {
        let version = versions[0];
        let name = &format!("release-{}-{version}", releases.name);
        match self {
            Self::Java => java(versions),
            Self::Spark => spark(name, version),
            Self::KafkaJs => kafkajs(name, version),
            Self::Go(module) => go(name, module, releases, version),
            Self::Python(package) => python(name, package, releases.name, version),
        }
    }
}

/// The steps use no compression, so the releases need only a logger. SCRAM in 0.10.2 also needs
/// JAXB, which Java 8 included.
fn java(versions: &[&str]) -> Result<Command> {
    let artifact = |version| format!("org.apache.kafka:kafka-clients:{version}");
    let artifacts: Vec<String> = versions.iter().map(artifact).collect();
    let jars = commands::maven_jars("release-java", &artifacts)?;
    let shared = [commands::JAVA_LOGGER, "javax.xml.bind:jaxb-api:2.3.1"];
    let shared = commands::maven("release-java-shared", &shared)?;
    let mut java = jvm()?;
    java.arg(format!("-Djars={}", jars.display()));
    java.arg("-Dorg.slf4j.simpleLogger.defaultLogLevel=error").arg("-cp");
    java.arg(commands::java_classes("release-java", "releases/java", "Releases", &shared)?);
    java.arg("Releases");
    Ok(java)
}

fn spark(name: &str, version: &str) -> Result<Command> {
    let scala = if is_at_least(version, "4") { "2.13" } else { "2.12" };
    let [sql, kafka] = ["sql", "sql-kafka-0-10"]
        .map(|part| format!("org.apache.spark:spark-{part}_{scala}:{version}"));
    let jars = commands::maven(name, &[&sql, &kafka])?;
    let classes = commands::java_classes(name, "releases/spark", "Spark", &jars)?;
    let mut java = jvm()?;
    java.args(SPARK_OPENS.map(|package| format!("--add-opens=java.base/{package}=ALL-UNNAMED")));
    java.args(["-cp", &classes, "Spark"]).env("SPARK_LOCAL_IP", "127.0.0.1");
    Ok(java)
}

fn jvm() -> Result<Command> {
    let mut java = Command::new(conda::old_java()?);
    java.args(["-Xmx1g", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]);
    Ok(java)
}

fn kafkajs(name: &str, version: &str) -> Result<Command> {
    let installed = commands::node_modules(name, &[&format!("kafkajs@{version}")])?;
    let mut node = Command::new("node");
    node.arg(commands::sources("releases/node/steps.js"));
    node.env("NODE_PATH", installed.join("node_modules"));
    Ok(node)
}

fn python(name: &str, package: &str, script: &str, version: &str) -> Result<Command> {
    let package = &format!("{package}=={version}");
    let mut python = if is_at_least(version, "2") {
        commands::old_python_with(name, &[package])?
    } else {
        let wheel = ["--python-version=3.6", "--abi=cp36m", "--only-binary=:all:", package];
        let environment = conda::environment("python-3.6", &["python=3.6"])?;
        let mut python = Command::new(environment.join("bin/python"));
        python.env("PYTHONPATH", commands::python_packages(name, &wheel)?);
        python
    };
    python.arg("-B").arg(commands::sources(&format!("releases/python/{script}.py")));
    Ok(python)
}

/// Builds `main.go` with the library's `client.go`, and with the files of the steps that this
/// release has.
fn go(name: &str, module: &str, releases: &Releases, version: &str) -> Result<Command> {
    let has_old_path = module == SARAMA && !is_at_least(version, "1.40");
    let path = if has_old_path { "github.com/Shopify/sarama" } else { module };
    let requires = format!("require {path} v{version}\nrequire github.com/xdg-go/scram v1.1.2\n");
    let mut files = vec![("go.mod".to_owned(), format!("module peer\ngo 1.24\n{requires}"))];
    let steps =
        releases.steps_of(version).into_iter().map(|step| (releases.name, step.to_string()));
    for (subdir, stem) in steps.chain([("go", "main".into()), (releases.name, "client".into())]) {
        let source = commands::sources(&format!("releases/{subdir}/{stem}.go"));
        if source.exists() {
            let text = fs::read_to_string(source).context("read a Go source")?;
            files.push((format!("{stem}.go"), text.replace(module, path)));
        }
    }
    let dir = install::once(name, &format!("{files:?}"), |dir| go_build(dir, &files))?;
    Ok(Command::new(dir.join("peer")))
}

fn go_build(dir: &Path, files: &[(String, String)]) -> Result<()> {
    for (name, text) in files {
        fs::write(dir.join(name), text).context("write a Go source")?;
    }
    let mut go = Command::new("go");
    go.current_dir(dir).env("GOTOOLCHAIN", "local").env("CGO_ENABLED", "0");
    run_checked("go build", go.args(["build", "-mod=mod", "-trimpath", "."]), commands::LIMIT)
        .map(drop)
}
