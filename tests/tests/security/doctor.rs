//! `sapwood doctor`, which explains failed connections, and the HTTP port with TLS.

use std::path::Path;
use std::process::Command;

use sapwood_tests::authority::{Authority, text};
use sapwood_tests::process::{Cluster, CmdOutput, Properties, Sapwood, free_port, ran, wait};

use super::rights::AUTHORIZER;
use super::{LIMIT, add, add_tls};

#[test]
fn doctor_distinguishes_bad_certificates_wrong_passwords_and_missing_permissions() {
    let (ours, theirs) = (Authority::new("ours"), Authority::new("theirs"));
    let (ours, theirs) = (ours.expect("an authority"), theirs.expect("another authority"));
    let key_store = ours.sign("broker", &["localhost", "127.0.0.1"]).expect("a certificate");
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| {
        address = add(properties, "SASL_SSL");
        properties.set("sasl.enabled.mechanisms", "SCRAM-SHA-256");
        properties.set("ssl.keystore.location", &text(&key_store));
        properties.set("authorizer.class.name", AUTHORIZER).set("super.users", "User:ANONYMOUS");
    });
    let broker = broker.expect("a broker");
    let open = broker.address().to_string();
    let made = ["-b", &open, "user", "create", "ada", "--password", "hers"];
    assert_eq!(CmdOutput::by_sapwood(&made).expect("sapwood runs").code, Some(0));
    let doctor = |authority: &Authority, password: &str| {
        let settings = [
            "security.protocol=SASL_SSL".to_owned(),
            format!("ssl.ca.location={}", text(&authority.certificate())),
            "sasl.mechanism=SCRAM-SHA-256".into(),
            "sasl.username=ada".into(),
            format!("sasl.password={password}"),
        ];
        let mut arguments = vec!["-b", &address];
        arguments.extend(settings.iter().flat_map(|setting| ["-X", setting]));
        arguments.extend(["doctor", "-o", "json"]);
        let output = CmdOutput::by_sapwood(&arguments).expect("sapwood runs");
        assert_ne!(output.code, Some(0), "{output:?}");
        output.out
    };
    let certificate = doctor(&theirs, "hers");
    assert!(certificate.contains("not signed by a trusted authority"), "{certificate}");
    let password = doctor(&ours, "his");
    assert!(password.contains("Invalid username or password"), "{password}");
    let right = doctor(&ours, "hers");
    assert!(right.contains("sapwood acl create --allow USER --cluster"), "{right}");
}

/// Previously, the advice was to start the broker.
#[test]
fn an_expired_certificate_of_one_broker_is_named_as_the_cause() {
    let authority = Authority::new("ours").expect("an authority");
    let valid = authority.sign("valid", &["127.0.0.1"]).expect("a certificate");
    let expired = authority.sign_for_the_past("expired", &["127.0.0.1"]).expect("a certificate");
    let cluster = Cluster::start_with(3, |id, properties| {
        add_tls(properties, if id == 3 { &expired } else { &valid });
    });
    let cluster = cluster.expect("three brokers");
    let listeners = cluster.brokers[0].properties().get("advertised.listeners");
    let (_, address) = listeners.rsplit_once("SSL://").expect("a TLS listener");
    let ca = format!("ssl.ca.location={}", text(&authority.certificate()));
    let words = ["cluster", "health", "-b", address, "-X", "security.protocol=SSL", "-X", &ca];
    let health = || CmdOutput::by_sapwood(&words).expect("sapwood runs").out;
    let is_cause = |row: &str| {
        row.contains("broker 3 is running, but TLS fails")
            && row.contains("certificate has expired")
    };
    wait::until("the cause", LIMIT, || health().lines().any(is_cause).then_some(()))
        .unwrap_or_else(|late| panic!("{late}\n{}", health()));
}

/// Fetches a page over TLS, trusting this authority.
fn get(url: &str, authority: &Path) -> anyhow::Result<String> {
    let program = "import ssl, sys, urllib.request as u; \
                   print(u.urlopen(sys.argv[1], context=ssl.create_default_context(cafile=sys.argv[2])).read().decode())";
    ran("python3", Command::new("python3").args(["-c", program, url]).arg(authority), LIMIT)
}

#[test]
fn metrics_are_served_over_tls_and_show_when_certificates_expire() {
    let authority = Authority::new("ours").expect("an authority");
    let key_store = authority.sign("broker", &["localhost", "127.0.0.1"]).expect("a certificate");
    let http = format!("127.0.0.1:{}", free_port());
    let secure = |properties: &mut Properties| {
        add(properties, "SSL");
        properties.set("ssl.keystore.location", &text(&key_store));
        properties.set("http.listener", &format!("https://{http}"));
    };
    let _broker = Sapwood::start_with(secure).expect("a broker");
    let page = get(&format!("https://{http}/metrics"), &authority.certificate());
    let page = page.expect("the page is served");
    let ends = page.lines().find_map(|line| {
        line.strip_prefix("sapwood_certificate_expiry_timestamp_seconds{listener=\"SSL\"} ")
    });
    let ends: u64 = ends.and_then(|ends| ends.parse().ok()).expect("the metric exists");
    assert!(ends > 1_800_000_000, "{ends}");
    assert!(get(&format!("http://{http}/metrics"), &authority.certificate()).is_err());
}
