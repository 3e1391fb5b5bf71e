//! Runs Kafka's own command line tools in a single JVM: `tests/peers/kafka-tools/KafkaTools.java`.

use super::{apache, commands};
use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

/// Separates the words of a command that is sent to the program.
const SEPARATOR: &str = "\u{1}";

/// The result of a tool.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ToolOutput {
    /// The exit code.
    pub code: i32,
    /// Standard output.
    pub out: String,
    /// Standard error.
    pub err: String,
}

/// The running program.
#[derive(Debug)]
pub struct KafkaTools {
    child: Child,
    commands: Option<ChildStdin>,
    responses: BufReader<ChildStdout>,
}

impl KafkaTools {
    /// Starts the program.
    pub fn start() -> Result<Self> {
        let mut java = Command::new("java");
        // Logging is off, so that the output is only what a tool prints.
        java.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dlog4j2.level=OFF", "-cp"]);
        java.arg(format!("{}/*", apache::jars()?.display()));
        // Lets the program run the tools' shutdown hooks itself.
        java.args(["--add-opens", "java.base/java.lang=ALL-UNNAMED"]);
        java.arg(commands::sources("kafka-tools").join("KafkaTools.java"));
        java.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = java.spawn().context("start java")?;
        let commands = child.stdin.take();
        let responses = child.stdout.take().context("java's standard output")?;
        Ok(Self { child, commands, responses: BufReader::new(responses) })
    }

    /// Runs the tool `class`, and returns its result.
    pub fn run(&mut self, class: &str, arguments: &[String]) -> Result<ToolOutput> {
        let mut words = vec![class];
        words.extend(arguments.iter().map(String::as_str));
        ensure!(!words.concat().contains(['\n', '\u{1}']), "a command must be one line");
        let commands = self.commands.as_mut().context("the JVM was told to exit")?;
        writeln!(commands, "{}", words.join(SEPARATOR)).context("send a command")?;
        let mut response = String::new();
        self.responses.read_line(&mut response).context("read the answer")?;
        let mut fields = response.trim_end().split(' ');
        let code = fields.next().and_then(|field| field.parse().ok());
        let code = code.with_context(|| format!("invalid answer for {class}: {response:?}"))?;
        let mut text = || text(fields.next().unwrap_or_default());
        Ok(ToolOutput { code, out: text()?, err: text()? })
    }
}

impl Drop for KafkaTools {
    fn drop(&mut self) {
        // The program ends when its input is closed.
        drop(self.commands.take());
        let _ = self.child.wait();
    }
}

/// Decodes Base64 to text.
fn text(base64: &str) -> Result<String> {
    String::from_utf8(BASE64_STANDARD.decode(base64)?).context("decode the output of the tool")
}
