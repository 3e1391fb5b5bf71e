//! The test bench: runs each file of command lines (rows) against one broker, once with Kafka's
//! tools and once with ours.

use super::normalize;
use super::row::{Row, row};
use anyhow::{Context, Result, ensure};
use sapwood_tests::fixtures::command_line::words;
use sapwood_tests::fixtures::streams_member::StreamsMember;
use sapwood_tests::peers::{Broker, KafkaTools, ToolOutput};
use sapwood_tests::process::{Child, binary, run, wait, workspace};
use std::cell::RefCell;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(120);
/// ACLs need an authorizer.
const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
/// The tools with which the bench cleans up.
const TOPICS: &str = "org.apache.kafka.tools.TopicCommand";
const GROUPS: &str = "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand";
const SHARE_GROUPS: &str = "org.apache.kafka.tools.consumer.group.ShareGroupCommand";
const STREAMS_GROUPS: &str = "org.apache.kafka.tools.streams.StreamsGroupCommand";

/// Everything needed to run a file of rows.
pub(super) struct Bench {
    broker: Broker,
    kafka: RefCell<KafkaTools>,
    /// The directory of links to our binary, named like Kafka's scripts.
    shims: PathBuf,
    dir: TempDir,
}

impl Bench {
    /// Starts the broker and Kafka's tools.
    pub(super) fn new() -> Result<Self> {
        let dir = TempDir::new().context("a directory")?;
        let shims = dir.path().join("shims");
        let mut install = Command::new(binary()?);
        let (status, printed) =
            run("install-shims", install.arg("install-shims").arg(&shims), LIMIT)?;
        ensure!(status.success(), "{printed}");
        let broker = Broker::start_with(|properties| {
            properties
                .set("authorizer.class.name", AUTHORIZER)
                .set("super.users", "User:ANONYMOUS");
        })?;
        let bench = Self { broker, kafka: KafkaTools::start()?.into(), shims, dir };
        // The first group creates the offsets topic. Create it now, or it would exist only for the
        // second set of tools.
        bench.sapwood(&words("topic create warm -p 1"), "")?;
        let arguments = "{b} --reset-offsets --group warm --topic warm --to-earliest --execute";
        bench.kafka.borrow_mut().run(GROUPS, &bench.filled(&words(arguments)))?;
        bench.clean()?;
        Ok(bench)
    }

    /// Runs all chosen files, or the one named in `SAPWOOD_TEST_ONLY`, and returns the differences.
    pub(super) fn compare_all(&self, is_chosen: impl Fn(&str) -> bool) -> Result<Vec<String>> {
        let only = std::env::var("SAPWOOD_TEST_ONLY").ok();
        let dir = workspace().join("tests/scripts/kafka-tools");
        let mut files: Vec<PathBuf> =
            fs::read_dir(&dir)?.flatten().map(|file| file.path()).collect();
        files.sort();
        let mut differences = Vec::new();
        for file in files {
            let name = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            if only.as_ref().map_or_else(|| is_chosen(&name), |only| *only == name) {
                differences.extend(self.compare(&file).with_context(|| name)?);
            }
        }
        Ok(differences)
    }

    /// Runs a file with both sets of tools, and returns the differences.
    fn compare(&self, file: &Path) -> Result<Vec<String>> {
        let rows = fs::read_to_string(file)?.lines().filter_map(row).collect::<Vec<_>>();
        let kafka = self.run_rows(&rows, |name, words| self.kafka_tool(name, words))?;
        let ours = self.run_rows(&rows, |name, words| self.script(name, words))?;
        ensure!(kafka.len() == ours.len(), "both tools must run the same commands");
        let differs = |((line, kafka), (_, ours)): ((String, ToolOutput), (String, ToolOutput))| {
            let kafka = normalize::of(&kafka);
            let ours = normalize::of(&ours);
            (kafka != ours).then(|| format!("$ {line}\n{}", normalize::diff(&kafka, &ours)))
        };
        Ok(kafka.into_iter().zip(ours).filter_map(differs).collect())
    }

    fn run_rows(
        &self,
        rows: &[Row],
        tool: impl Fn(&str, &[String]) -> Result<ToolOutput>,
    ) -> Result<Vec<(String, ToolOutput)>> {
        let mut outputs = Vec::new();
        let mut members = Vec::new();
        let mut instances = Vec::new();
        self.empty_files()?;
        for row in rows {
            match row {
                Row::File(name, text) => fs::write(self.files().join(name), self.fill(text))?,
                Row::Member(words) => members.push(self.member(&self.filled(words))?),
                Row::Streams(group, topic) => instances.push(StreamsMember::join(
                    self.broker.bootstrap().parse()?,
                    group,
                    topic,
                )?),
                Row::Leave => leave(&mut members, &mut instances)?,
                Row::Set(words, input) => self.sapwood(&self.filled(words), input)?,
                Row::Command(words) => {
                    let filled = self.filled(words);
                    let (name, arguments) = filled.split_first().context("the row is empty")?;
                    let line = words.join(" ");
                    outputs.push((line.clone(), tool(name, arguments).context(line)?));
                }
            }
        }
        leave(&mut members, &mut instances)?;
        self.clean()?;
        Ok(outputs)
    }

    fn kafka_tool(&self, name: &str, arguments: &[String]) -> Result<ToolOutput> {
        let script = broker::commands::kafka_scripts::all().find(|script| script.name == name);
        let class = script.with_context(|| format!("unknown script {name}"))?.classes[0];
        self.kafka.borrow_mut().run(class, arguments)
    }

    fn script(&self, name: &str, arguments: &[String]) -> Result<ToolOutput> {
        let output = self.shim(name).args(arguments).stdin(Stdio::null()).output()?;
        Ok(ToolOutput {
            code: output.status.code().unwrap_or(-1),
            out: String::from_utf8(output.stdout)?,
            err: String::from_utf8(output.stderr)?,
        })
    }

    fn shim(&self, name: &str) -> Command {
        Command::new(self.shims.join(format!("{name}.sh")))
    }

    /// Starts one of our consumers as a group member, and waits for its first record, which shows
    /// that it has been assigned partitions.
    fn member(&self, words: &[String]) -> Result<Child> {
        let (name, arguments) = words.split_first().context("the command is empty")?;
        let log = tempfile::NamedTempFile::new_in(self.dir.path())?.into_temp_path().keep()?;
        // The consumer prints a notice to standard error before it joins. A child's log has both
        // streams, so a shell diverts that one, or the notice would count as a record.
        let errors = log.with_extension("errors");
        let mut shell = Command::new("sh");
        shell.args(["-c", r#"exec "$@" 2>"$ERRORS""#, "sh"]).env("ERRORS", &errors);
        shell.arg(self.shim(name).get_program()).args(arguments);
        let mut member = Child::start(name, &mut shell, &log)?;
        wait::until("a member's first record", LIMIT, || {
            (member.output().contains('\n') || member.ended().is_some()).then_some(())
        })?;
        ensure!(member.ended().is_none(), "{name} has exited: {}", fs::read_to_string(errors)?);
        Ok(member)
    }

    /// The directory that rows call `{dir}`.
    fn files(&self) -> PathBuf {
        self.dir.path().join("files")
    }

    fn empty_files(&self) -> Result<()> {
        if self.files().exists() {
            fs::remove_dir_all(self.files())?;
        }
        Ok(fs::create_dir(self.files())?)
    }

    /// Runs our own command line, which must succeed.
    fn sapwood(&self, words: &[String], input: &str) -> Result<()> {
        let file = self.dir.path().join("stdin");
        fs::write(&file, input)?;
        let mut sapwood = Command::new(binary()?);
        sapwood.args(words).env("SAPWOOD_BROKERS", self.broker.bootstrap());
        let output = sapwood.stdin(File::open(&file)?).output()?;
        let printed = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "sapwood {}: {printed}", words.join(" "));
        Ok(())
    }

    /// Deletes all groups, and all topics except internal ones.
    fn clean(&self) -> Result<()> {
        let run = |class: &str, line: &str| {
            self.kafka.borrow_mut().run(class, &self.filled(&words(line)))
        };
        let topics = run(TOPICS, "{b} --list --exclude-internal")?.out;
        let topics: Vec<&str> = topics.lines().filter(|topic| !topic.is_empty()).collect();
        if !topics.is_empty() {
            let deleted = run(TOPICS, &format!("{{b}} --delete --topic {}", topics.join("|")))?;
            ensure!(deleted.code == 0, "cannot delete topics: {deleted:?}");
        }
        for tool in [GROUPS, SHARE_GROUPS, STREAMS_GROUPS] {
            if run(tool, "{b} --list")?.out.lines().any(|group| !group.is_empty()) {
                run(tool, "{b} --delete --all-groups")?;
            }
        }
        Ok(())
    }

    fn filled(&self, words: &[String]) -> Vec<String> {
        let mut filled = Vec::new();
        for word in words {
            match word.as_str() {
                "{b}" => filled.extend(["--bootstrap-server".into(), self.broker.bootstrap()]),
                "{c}" => filled.extend(["--bootstrap-controller".into(), self.controller()]),
                _ => filled.push(self.fill(word)),
            }
        }
        filled
    }

    fn fill(&self, text: &str) -> String {
        let dir = self.files().display().to_string();
        let text = text.replace("{a}", &self.broker.bootstrap()).replace("{dir}", &dir);
        text.replace("{ac}", &self.controller())
    }

    /// The address of the broker's controller. If only the broker's address is known, returns an
    /// address that nothing listens on.
    fn controller(&self) -> String {
        self.broker.controller().unwrap_or("127.0.0.1:1").to_owned()
    }
}

/// Stops the members cleanly, so that their group becomes empty immediately.
fn leave(members: &mut Vec<Child>, instances: &mut Vec<StreamsMember>) -> Result<()> {
    instances.drain(..).try_for_each(StreamsMember::leave)?;
    members.drain(..).try_for_each(|mut member| member.stop(LIMIT).map(drop))
}
