//! Generates `docs/reference/protocol.md` from the list of APIs.

use std::fmt::Write;
use std::path::Path;

use super::peer::EndpointType;
use super::{extensions, served};

const HEAD: &str = "# The protocol\n\n\
    Kafka's wire protocol as this broker supports it, with the versions of each API. This page is generated from the code; \
    `SAPWOOD_REGENERATE=1 cargo test -p sapwood-server protocol_page` updates it.\n\n\
    Versions outside this table are not supported. If a client sends one, the broker closes the connection, and its log \
    names the client id, the API and the version. The exception is an unknown version of ApiVersions, which is answered \
    in the oldest format, with error 35 and the supported range. The table includes the versions that Kafka dropped in 4.0, \
    which [old clients](../clients/old-clients.md) need.\n\n\
    APIs marked in the column *controllers* are also served by controllers, on their own listener, for administrators \
    (KIP-919).\n\n\
    The last column lists the permissions that a user needs if [access control lists](../operating/security.md#access-control) are \
    enabled. If several are separated by semicolons, all of them are required.\n\n\
    | key | API | versions | controllers | permissions |\n|---:|---|---|---|---|\n";

const EXTENSIONS_HEAD: &str = "\n## Sapwood's own requests\n\n\
    Each of these [extensions](../decisions/extensions.md) travels in a tagged field of DescribeCluster, and ApiVersions does not \
    list it. Metrics and the audit log use its name.\n\n\
    | tag | request | controllers | permissions |\n|---:|---|---|---|\n";

#[test]
fn the_protocol_page_matches_the_code() {
    let mut page = HEAD.to_owned();
    let mut entries: Vec<_> = served(EndpointType::Brokers).collect();
    entries.sort_unstable_by_key(|entry| entry.key as i16);
    for entry in entries {
        let key = entry.key as i16;
        let needs = entry.needs.trim_end_matches("; ");
        let first = entry.versions.start();
        let last = entry.versions.end();
        let also = if entry.on_controllers { "yes" } else { "" };
        writeln!(page, "| {key} | {:?} | {first} to {last} | {also} | {needs} |", entry.key)
            .expect("writing to a string cannot fail");
    }
    page.push_str(EXTENSIONS_HEAD);
    for entry in extensions::APIS {
        let needs = entry.needs.trim_end_matches("; ");
        let also = if entry.on_controllers { "yes" } else { "" };
        writeln!(page, "| {} | {:?} | {also} | {needs} |", entry.key as i16, entry.key)
            .expect("writing to a string cannot fail");
    }
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/protocol.md");
    if std::env::var_os("SAPWOOD_REGENERATE").is_some() {
        std::fs::write(&path, &page).expect("the page is writable");
    }
    let committed = std::fs::read_to_string(&path).unwrap_or_default();
    assert_eq!(
        committed, page,
        "docs/reference/protocol.md is out of date: run SAPWOOD_REGENERATE=1 cargo test -p sapwood-server protocol_page"
    );
}
