//! The HTTP port without a login is never more open than the listeners, and its pages treat names
//! as data.

use sapwood_tests::fixtures::logins::add_logins;
use sapwood_tests::process::{Properties, Sapwood};

use super::authorization::listen_everywhere;
use super::console_client::{ConsoleClient, escape};

const PAGES: [&str; 10] = [
    "/",
    "/topics",
    "/topics/t/records",
    "/topics/t/search",
    "/topics/t/tail",
    "/records",
    "/groups",
    "/brokers",
    "/events",
    "/access",
];

fn start(host: &str, change: impl FnOnce(&mut Properties)) -> (Sapwood, ConsoleClient) {
    let console_client = ConsoleClient::of_free_port();
    let broker = Sapwood::start_with(|properties| {
        properties.set("http.listener", &format!("{host}:{}", console_client.address.port()));
        change(properties);
    });
    (broker.expect("a broker"), console_client)
}

fn assert_only_metrics(console_client: &ConsoleClient, status: u16) {
    assert_eq!(PAGES.map(|path| console_client.get(path).status), [status; PAGES.len()]);
    assert_eq!(["/metrics", "/healthz"].map(|path| console_client.get(path).status), [200; 2]);
}

#[test]
fn a_port_on_all_addresses_serves_pages_only_for_known_host_names() {
    let (_broker, console_client) = start("0.0.0.0", listen_everywhere);
    assert_only_metrics(&console_client.with_header("host: evil.example"), 421);
    let (_broker, console_client) = start("0.0.0.0", |properties| {
        listen_everywhere(properties.set("http.allowed.hosts", "console.example"));
    });
    for host in ["localhost:9644", "192.0.2.1", "[2001:db8::1]:80", "Console.Example:443"] {
        assert_eq!(
            console_client.with_header(&format!("host: {host}")).get("/topics").status,
            200,
            "{host}"
        );
    }
}

#[test]
fn a_port_that_is_open_wider_than_the_listeners_serves_no_pages() {
    let (_broker, console_client) = start("0.0.0.0", |_| ());
    assert_only_metrics(&console_client, 403);
}

#[test]
fn a_local_port_serves_no_pages_if_every_listener_needs_a_login() {
    let console_client = ConsoleClient::of_free_port();
    let dir = tempfile::tempdir().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    add_logins(&mut properties);
    let protocols = properties
        .get("listener.security.protocol.map")
        .replace("PLAINTEXT:PLAINTEXT,", "PLAINTEXT:SASL_PLAINTEXT,");
    let protocols = protocols.replace(",PLAINTEXT:PLAINTEXT", ",PLAINTEXT:SASL_PLAINTEXT");
    let login = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"a\" password=\"b\" user_a=\"b\";";
    properties
        .set("listener.security.protocol.map", &protocols)
        .set("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .set("listener.name.plaintext.plain.sasl.jaas.config", login)
        .set("http.listener", &console_client.address.to_string());
    let _broker = Sapwood::launch(
        &properties,
        sapwood_tests::process::sapwood_command().expect("the binary"),
    )
    .expect("a broker");
    let is_ready = || {
        sapwood_tests::process::http::get(console_client.address, "/readyz")
            .ok()
            .filter(|it| it.status == 200)
    };
    sapwood_tests::process::wait::until("the broker", super::console_client::LIMIT, is_ready)
        .expect("in time");
    assert_only_metrics(&console_client, 403);
}

#[test]
fn the_port_can_serve_metrics_alone() {
    let (_broker, console_client) = start("127.0.0.1", |properties| {
        properties.set("http.console.mode", "metrics-only");
    });
    assert_only_metrics(&console_client, 403);
}

#[test]
fn suggested_commands_quote_the_name() {
    let (_broker, console_client) = start("127.0.0.1", |_| ());
    console_client.submit("/new-topic", &[("name", "-t")]).expect("a topic");
    let group = format!("/groups/{}", escape("a-$(touch x)"));
    console_client.submit(&format!("{group}/reset"), &[("offsets", "-t:0:0")]).expect("a group");
    console_client.sees(&group, "sapwood group lag 'a-$(touch x)' --watch");
    console_client.sees("/topics/-t", "sapwood topic consume -o end -- -t");
}
