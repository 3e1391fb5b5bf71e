//! Normalizes the output of commands for a comparison, and shows the differences.

use regex::Regex;
use sapwood_tests::peers::ToolOutput;

/// Normalizes the result of a command: removes ids, times and log lines.
pub(super) fn of(output: &ToolOutput) -> ToolOutput {
    /// Text that differs between runs, and its replacement. Nothing else may differ.
    const RULES: &[(&str, &str)] = &[
        (r"TopicId: [A-Za-z0-9_-]{22}", "TopicId: ID"),
        // A stack trace that one tool prints after its message on standard output.
        (r"(?ms)^([a-z0-9_]+\.)+[A-Z][A-Za-z$]*(Exception|Error)(: .*?|\n\tat .*?)?\n\n", ""),
        // A member id: the client id and a UUID.
        (r"-[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}", "-UUID"),
        // The id of a member of a share group, before its host.
        (r" [A-Za-z0-9_-]{22,24} /", " ID /"),
        (r"directory\.id=[A-Za-z0-9_-]{22}, ", "directory.id=ID, "),
        // The measurements that the load tools print. The layout and the counts are still compared.
        (
            r"[0-9]+\.[0-9]{1,6} records/sec \([0-9]+\.[0-9]{2} MB/sec\), [0-9]+\.[0-9]{2} ms avg latency, [0-9]+\.[0-9]{2} ms max latency, [0-9]+ ms 50th, [0-9]+ ms 95th, [0-9]+ ms 99th, [0-9]+ ms 99\.9th\.",
            "RATES.",
        ),
        (
            r"(?m)^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d:\d{3}, \d{4}-\d\d-\d\d \d\d:\d\d:\d\d:\d{3}, (\d+\.\d{4}), \d+\.\d{4}, (\d+), \d+\.\d{4}, \d+, \d+, (?:\d+\.\d{4}|Infinity), (?:\d+\.\d{4}|Infinity)$",
            "FROM, TO, $1, RATE, $2, RATES",
        ),
        // The epoch of the finalized features, which grows with the metadata log.
        (r"(?m)  Epoch: \d+$", "  Epoch: EPOCH"),
        (r"\b1[0-9]{12}\b", "TIME"),
        // The duration of a transaction, after its start time.
        (r"TIME( +)\t\d+ +\t", "TIME$1\tDURATION\t"),
        (r"\b[0-9]+ ms ago", "TIME ago"),
    ];
    let mut out = output.out.clone();
    for (pattern, replacement) in RULES {
        let rule = Regex::new(pattern).expect("the rule is an expression");
        out = rule.replace_all(&out, *replacement).into_owned();
    }
    // Log lines and stack traces, which are not compared.
    let log = r"^\s+at |^\s*\.\.\. \d+ more|^Caused by: |^\s+Suppressed: |^\[\d{4}-|^WARN |^(Exception in thread \S+ )?([a-z0-9_]+\.)+[A-Z][A-Za-z$]*(Exception|Error)[A-Za-z]*(: |$)|^joptsimple\.";
    let log = Regex::new(log).expect("the rule is an expression");
    let err: Vec<&str> =
        output.err.lines().filter(|line| !line.trim().is_empty() && !log.is_match(line)).collect();
    ToolOutput { code: output.code, out: in_order(out), err: in_order(err.join("\n")) }
}

/// Sorts the lines of output about ACLs: Kafka keeps entries and operations in sets, whose order
/// differs between runs.
fn in_order(text: String) -> String {
    if !text.contains("(principal=") && !text.contains("--allow-principal <") {
        return text;
    }
    let mut lines: Vec<&str> = text.lines().map(str::trim).collect();
    lines.sort_unstable();
    lines.join("\n")
}

/// Shows the differences between two results, line by line.
pub(super) fn diff(kafka: &ToolOutput, ours: &ToolOutput) -> String {
    let code = |output: &ToolOutput| format!("exit code {}", output.code);
    let mut differences = Vec::new();
    for (kafka, ours) in [
        (code(kafka), code(ours)),
        (kafka.out.clone(), ours.out.clone()),
        (kafka.err.clone(), ours.err.clone()),
    ] {
        let mut kafka = kafka.split('\n');
        let mut ours = ours.split('\n');
        loop {
            match (kafka.next(), ours.next()) {
                (None, None) => break,
                (kafka, ours) if kafka == ours => {}
                (kafka, ours) => {
                    differences.extend(kafka.map(|line| format!("  kafka: {line}")));
                    differences.extend(ours.map(|line| format!("  ours:  {line}")));
                }
            }
        }
    }
    differences.truncate(20);
    differences.join("\n")
}
