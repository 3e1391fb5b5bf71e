//! Metrics over TLS, as Python's HTTP client sees them.

use std::path::Path;
use std::process::Command;

use sapwood_tests::authority::{Authority, text};
use sapwood_tests::fixtures::listeners::add;
use sapwood_tests::process::{Properties, Sapwood, free_port, run_checked};

use super::LIMIT;

/// Fetches a page over TLS, trusting this authority.
fn get(url: &str, authority: &Path) -> anyhow::Result<String> {
    let program = "import ssl, sys, urllib.request as u; \
                   print(u.urlopen(sys.argv[1], context=ssl.create_default_context(cafile=sys.argv[2])).read().decode())";
    run_checked("python3", Command::new("python3").args(["-c", program, url]).arg(authority), LIMIT)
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
    let expiry = page.lines().find_map(|line| {
        line.strip_prefix("sapwood_certificate_expiry_timestamp_seconds{listener=\"SSL\"} ")
    });
    let expiry: u64 = expiry.and_then(|expiry| expiry.parse().ok()).expect("the metric exists");
    assert!(expiry > 1_800_000_000, "{expiry}");
    assert!(get(&format!("http://{http}/metrics"), &authority.certificate()).is_err());
}
