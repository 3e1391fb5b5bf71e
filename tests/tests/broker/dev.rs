//! `sapwood dev`: the README's commands, the demo, and the data of the single broker and of
//! clusters.

use std::collections::BTreeSet;
use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

use sapwood_tests::fixtures::laptop::Laptop;
use sapwood_tests::fixtures::readme::{Reader, check_build_note, modes};
use sapwood_tests::process::{free_port, http, wait};
use serde_json::Value;

const LIMIT: Duration = Duration::from_secs(120);

/// The system tier tries every order, each in a new home directory.
#[test]
fn the_commands_of_the_readme_work_with_each_mode_after_each_other() {
    let modes = modes();
    let mut reader = Reader::new(Laptop::with_free_ports());
    for index in [0, 1, 2, 0, 2, 1, 0] {
        reader.run_session(&modes[index]);
    }
}

/// [`Reader::run_session`] checks the same for each mode of `dev`.
#[test]
fn a_server_says_once_that_it_is_not_optimized() {
    let laptop = Laptop::with_free_ports();
    let flags = format!("--listen {} --dir data --override http.listener=", laptop.address());
    let server = laptop.spawn(&format!("sapwood server start {flags}"));
    let serves = || server.output().contains("serves on").then_some(());
    wait::until("the server", LIMIT, serves).expect("it serves");
    check_build_note(&laptop, &server.output());
}

/// Runs a command, and returns the rows of its table.
fn rows(laptop: &Laptop, words: &str) -> Vec<Value> {
    let output = laptop.run(&format!("sapwood {words} -o json 2>/dev/null"));
    serde_json::from_str(&output).unwrap_or_else(|_| panic!("{words}: {output}"))
}

/// Waits until the demo's three groups exist, and each meets the condition.
fn await_groups(laptop: &Laptop, is_met: impl Fn(&Value) -> bool) {
    let met = wait::until_slowly("the groups", LIMIT, || {
        let groups = rows(laptop, "group lag");
        (groups.len() == 3 && groups.iter().all(&is_met)).then_some(())
    });
    assert!(met.is_ok(), "{:?}", rows(laptop, "group lag"));
}

/// Waits for a record in this topic, and returns its value. `flags` are those of `topic consume`.
fn first_value(laptop: &Laptop, topic: &str, flags: &str) -> Value {
    let command = format!("sapwood topic consume {topic} -o start -n 1 {flags} 2>/dev/null");
    let output = laptop.run(&command);
    serde_json::from_str(&output).expect(&output)
}

#[test]
fn the_demo_has_history_and_lag_and_a_restart_neither_repeats_events_nor_leaves_lag() {
    let laptop = Laptop::with_free_ports();
    let demo = laptop.start("dev --demo --override schema.registry.enable=false");
    assert!(first_value(&laptop, "demo-orders", "--raw")["customer"].is_string());
    demo.stop();

    let demo = laptop.start("dev --demo");
    await_groups(&laptop, |group| {
        let is_behind = group["lag"].as_i64() > Some(0) && group["trend"] == "reading";
        group["members"] == 1 && (is_behind || group["group"] == "demo-mailer")
    });
    assert!(first_value(&laptop, "dlq.demo-emails", "")["to"].is_string());
    // The orders of the first run are JSON. The newest is Avro, which begins with a zero byte.
    let newest = "sapwood topic consume demo-orders -o -1 -n 1";
    let is_avro = || laptop.run(&format!("{newest} --raw | od -An -tx1")).contains(" 00 00 00 00");
    wait::until_slowly("an order in Avro", LIMIT, || is_avro().then_some(())).expect("an order");
    assert!(laptop.run(newest).contains(r#""shipping":"#));
    assert_eq!(rows(&laptop, "schema list --versions").len(), 2);
    laptop.run("sapwood topic consume demo-counts --read-committed -o start -n 1");
    let errors = laptop.run("sapwood client list --errors");
    assert!(!errors.contains("TOPIC_ALREADY_EXISTS"), "{errors}");
    // The groups of a replay must not outlast the demo.
    laptop.run("sapwood queue replay demo-mailer");
    demo.stop();

    let _dev = laptop.start("dev");
    await_groups(&laptop, |group| group["members"] == 0 && group["lag"] == 0);
    // One partition has the events of one host.
    let events = laptop.run("sapwood topic consume demo-logs -p 4 -o start -e 2>/dev/null");
    let events: Vec<Value> = events.lines().map(|it| serde_json::from_str(it).expect(it)).collect();
    let texts = |path: &'static str| {
        events.iter().map(move |it| it.pointer(path).and_then(Value::as_str).expect(path))
    };
    assert!(texts("/@timestamp").is_sorted_by(|one, next| one < next), "events are repeated");
    let minutes = BTreeSet::from_iter(texts("/@timestamp").map(|time| &time[..16]));
    assert!(minutes.len() >= 60, "{minutes:?}");
    assert_eq!(BTreeSet::from_iter(texts("/log/level")), ["error", "info", "warn"].into());

    let all = laptop.run("sapwood topic consume demo-logs -o -100 -e 2>/dev/null");
    let host = |line| serde_json::from_str::<Value>(line).expect(line)["host"]["name"].to_string();
    assert_eq!(BTreeSet::from_iter(all.lines().map(host)).len(), 5);
}

#[test]
fn the_demo_does_not_write_to_a_topic_of_the_user() {
    let laptop = Laptop::with_free_ports();
    let dev = laptop.start("dev");
    laptop.run("sapwood topic create demo-logs -p 5; echo mine | sapwood topic produce demo-logs");
    dev.stop();
    let demo = "timeout 100 sapwood dev --demo --port 0 --override http.listener= --override schema.registry.listener=";
    let output = laptop.shell(&format!("{demo} || echo code $?"));
    assert!(output.contains("is not the demo's") && output.ends_with("code 1\n"), "{output}");
    let _dev = laptop.start("dev");
    assert_eq!(laptop.run("sapwood topic consume demo-logs -e 2>/dev/null"), "mine\n");
    assert_eq!(laptop.run("sapwood topic list -o name"), "demo-logs\n");
}

#[test]
fn the_consoles_of_a_cluster_count_up_from_the_given_port() {
    // The second laptop only reserves consecutive ports.
    let laptops = [(); 2].map(|()| Laptop::with_free_ports());
    let [broker, console]: [SocketAddr; 2] =
        laptops.each_ref().map(|it| it.address().parse().expect("an address"));
    // The `#` hides the flags that the laptop adds.
    let words = format!(
        "dev -n 3 --port {} --override http.listener={console} --override schema.registry.listener= #",
        broker.port()
    );
    let dev = laptops[0].start(&words);
    assert_eq!(dev.banner_value("console"), format!("http://{console}/"));
    for port in console.port()..console.port() + 3 {
        let page = http::get((console.ip(), port).into(), "/metrics").expect("a console");
        assert_eq!(page.status, 200);
    }
    assert!(laptops[0].shell("sapwood dev --help").contains("controllers"));
}

#[test]
fn the_registry_speaks_confluents_http_and_refuses_other_sites() {
    let laptop = Laptop::with_free_ports();
    let dev = laptop.start("dev");
    let address =
        dev.banner_value("schemas").trim_start_matches("http://").parse().expect("an address");
    let send = |method, headers| http::request_with(address, method, "/subjects", headers);
    let status = |method, headers| send(method, headers).expect("a response").status;

    let subjects = send("GET", "").expect("a response");
    assert_eq!(subjects.body, "[]");
    assert_eq!(subjects.header("content-type"), Some("application/vnd.schemaregistry.v1+json"));
    assert_eq!(status("HEAD", ""), 200);
    assert_eq!(status("GET", "accept: text/html\r\n"), 406);
    assert_eq!(status("POST", "content-type: text/plain\r\n"), 415);
    assert_eq!(status("GET", "host: rebound.example.com\r\nuser-agent: Mozilla/5.0\r\n"), 421);
    assert_eq!(status("DELETE", "origin: http://example.com\r\n"), 403);

    let configure = |body: &str| http::put(address, "/config", body).expect("a response");
    assert_eq!(configure(r#"{"compatibility":"FULL"}"#).status, 200);
    assert!(configure(&" ".repeat(2 << 20)).body.contains("42209"));
}

#[test]
fn a_busy_port_of_the_registry_causes_only_a_warning() {
    // If this fails, another program has the port.
    let _busy = TcpListener::bind("127.0.0.1:8081");
    let laptop = Laptop::with_free_ports();
    // The `#` hides the flags that the laptop adds.
    let words = format!("dev --port {} --override http.listener= #", free_port());
    let banner = laptop.start(&words).banner();
    assert!(banner.contains("cannot serve the schema registry on 127.0.0.1:8081"), "{banner}");
    assert!(!banner.contains("schemas  "), "{banner}");
}
