//! Operator mistakes, with Apache Kafka as the source. Each file tests one rule of
//! `docs/decisions/links.md`.

mod access;
mod comparison;
mod group_offsets;
mod producer_ids;

use sapwood_tests::peers::apache::ApacheKafka;
use sapwood_tests::process::{Properties, Sapwood, run_sapwood};

use super::migration::{await_output, output};

/// A cluster, as the command line reaches it.
struct ClusterCli(String);

/// Kafka with the topic `orders`, and a broker without a link.
struct Pair {
    kafka: ApacheKafka,
    broker: Sapwood,
    source: ClusterCli,
    target: ClusterCli,
}

impl Pair {
    fn start() -> Self {
        Self::start_with(|_| (), |_| ())
    }

    fn start_with(
        theirs: impl FnOnce(&mut Properties),
        ours: impl FnOnce(&mut Properties),
    ) -> Self {
        let kafka = ApacheKafka::start_with(|properties| {
            properties
                .set("offsets.topic.num.partitions", "1")
                .set("transaction.state.log.num.partitions", "1");
            theirs(properties);
        });
        let kafka = kafka.expect("Apache Kafka");
        let broker = Sapwood::start_with(ours).expect("a broker");
        let source = ClusterCli(kafka.properties().address().to_string());
        let target = ClusterCli::of(&broker);
        source.run("topic create orders -p 1");
        Self { kafka, broker, source, target }
    }

    /// Links all topics.
    fn link(self) -> Self {
        self.target.link(&self.source);
        self
    }
}

impl ClusterCli {
    fn of(broker: &Sapwood) -> Self {
        Self(broker.address().to_string())
    }

    /// Runs a command that must succeed.
    #[track_caller]
    fn run(&self, words: &str) -> String {
        run_sapwood(&self.0, words).expect(words)
    }

    /// Runs a command that must fail for this reason.
    #[track_caller]
    fn refuses(&self, words: &str, reason: &str) {
        let output = output(&self.0, words);
        assert_ne!(output.code, Some(0), "{words}: {output:#?}");
        assert!(output.out.contains(reason) || output.err.contains(reason), "{words}: {output:#?}");
    }

    fn succeeds(&self, words: &str) -> bool {
        output(&self.0, words).code == Some(0)
    }

    fn awaits(&self, words: &str, text: &str) {
        await_output(&self.0, words, text);
    }

    fn link(&self, source: &Self) {
        self.run(&format!("link create kafka --source {}", source.0));
        self.awaits("topic list", "orders");
        self.awaits("link list -o json", "\"lag\": 0");
    }

    #[track_caller]
    fn switch(&self) {
        self.run("link switch kafka --wait 1m");
    }

    /// Writes a record with a new producer. `topic` may be followed by flags. Returns whether it
    /// was acknowledged.
    fn try_write(&self, topic: &str, value: &str) -> bool {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, format!("{value}\n")).expect("a record");
        self.succeeds(&format!("topic produce {topic} --file {}", file.path().display()))
    }

    #[track_caller]
    fn write(&self, topic: &str, value: &str) {
        assert!(self.try_write(topic, value), "cannot write {value} to {topic}");
    }

    /// Returns the committed values of a topic, separated by spaces.
    fn read(&self, topic: &str) -> String {
        let lines = self.run(&format!("topic consume {topic} -o start -e -q --read-committed"));
        Vec::from_iter(lines.lines()).join(" ")
    }

    fn commit(&self, group: &str, topic: &str, offset: i64) {
        self.run(&format!("group seek {group} -t {topic} --to {offset} --execute"));
    }

    /// Returns the committed offset of a group in a topic.
    fn committed(&self, group: &str, topic: &str) -> Option<i64> {
        let described = super::migration::json(&self.0, &format!("group describe {group}"))?;
        let partitions = described[0]["partitions"].as_array()?;
        partitions.iter().find(|partition| partition["topic"] == topic)?["committed_offset"]
            .as_i64()
    }
}
