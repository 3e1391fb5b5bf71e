//! The certificates of the matrix, and Kafka's decisions on them.

use std::collections::BTreeMap;

use rcgen::ExtendedKeyUsagePurpose::{Any, ClientAuth, ServerAuth};
use rcgen::KeyUsagePurpose::{DigitalSignature, KeyEncipherment};
use rcgen::{
    BasicConstraints, CertificateParams, CidrSubnet, CustomExtension, DistinguishedName,
    GeneralSubtree, IsCa, NameConstraints, SanType, date_time_ymd,
};

use super::Peer;

/// A property of a certificate.
type Property = fn(&mut CertificateParams);

/// Each certificate with its issuer and its properties. An issuer comes before those that it signs.
const CERTIFICATES: &[(&str, Option<&str>, &[Property])] = &[
    ("root", None, &[authority]),
    ("unknown-root", None, &[authority]),
    ("old-root", None, &[authority, expired]),
    ("short-root", None, &[|it| it.is_ca = IsCa::Ca(BasicConstraints::Constrained(0))]),
    ("signless-root", None, &[authority, only_for_handshakes]),
    ("middle", Some("root"), &[authority]),
    ("old-middle", Some("root"), &[authority, expired]),
    ("signless-middle", Some("root"), &[authority, only_for_handshakes]),
    ("server-middle", Some("root"), &[authority, only_for_servers]),
    ("long-middle", Some("short-root"), &[authority]),
    ("short-middle", Some("root"), &[|it| it.is_ca = IsCa::Ca(BasicConstraints::Constrained(0))]),
    ("deep-middle", Some("short-middle"), &[authority]),
    ("local-middle", Some("root"), &[authority, |it| only_for_network(it, 127)]),
    ("remote-middle", Some("root"), &[authority, |it| only_for_network(it, 10)]),
    ("inside-middle", Some("root"), &[authority, only_for_inside]),
    ("policy-middle", Some("root"), &[authority, critical_policy, critical_policy_limits]),
    ("explicit-middle", Some("root"), &[authority, requires_policy]),
    ("crl-middle", Some("root"), &[authority, critical_revocation_list]),
    ("leaf", Some("root"), &[]),
    ("self-signed", None, &[]),
    ("expired", Some("root"), &[expired]),
    ("future", Some("root"), &[|it| it.not_before = date_time_ymd(4000, 1, 1)]),
    ("for-clients", Some("root"), &[only_for_clients, only_for_handshakes]),
    ("for-servers", Some("root"), &[only_for_servers]),
    ("for-anything", Some("root"), &[|it| it.extended_key_usages = vec![Any]]),
    ("signless", Some("root"), &[|it| it.key_usages = vec![KeyEncipherment]]),
    ("netscape-client", Some("root"), &[|it| netscape_type(it, [7, 0x80])]),
    ("netscape-server", Some("root"), &[|it| netscape_type(it, [6, 0x40])]),
    ("critical", Some("root"), &[unknown_critical_extension]),
    ("policy", Some("root"), &[critical_policy, critical_policy_limits]),
    ("qualified-policy", Some("root"), &[critical_qualified_policy]),
    ("explicit", Some("root"), &[requires_policy]),
    ("critical-purpose", Some("root"), &[|it| critical(it, 37, CLIENT_PURPOSE)]),
    ("critical-crl", Some("root"), &[critical_revocation_list]),
    (NAMELESS, Some("root"), &[nameless]),
    ("nameless-uncritical", Some("root"), &[nameless, uncritical_names]),
    ("p-521", Some("root"), &[]),
    ("ed25519", Some("root"), &[]),
    ("rsa", Some("root"), &[]),
    // Name constraints apply to the common name, unless an alternative name is a host.
    ("inside", Some("inside-middle"), &[]),
    ("outside", Some("inside-middle"), &[]),
    ("aliased", Some("inside-middle"), &[named_inside]),
    ("of-policy-middle", Some("policy-middle"), &[]),
    ("of-explicit-middle", Some("explicit-middle"), &[]),
    ("of-crl-middle", Some("crl-middle"), &[]),
    ("of-unknown-root", Some("unknown-root"), &[]),
    ("of-old-root", Some("old-root"), &[]),
    ("of-signless-root", Some("signless-root"), &[]),
    ("of-middle", Some("middle"), &[]),
    ("of-old-middle", Some("old-middle"), &[]),
    ("of-signless-middle", Some("signless-middle"), &[]),
    ("of-server-middle", Some("server-middle"), &[]),
    ("of-long-middle", Some("long-middle"), &[]),
    ("of-leaf", Some("leaf"), &[]),
    ("of-deep-middle", Some("deep-middle"), &[]),
    ("of-local-middle", Some("local-middle"), &[]),
    ("of-remote-middle", Some("remote-middle"), &[]),
    ("authority-for-servers", Some("root"), &[authority, only_for_servers]),
    ("expired-authority", Some("root"), &[authority, expired]),
    (UNMAPPED, Some("root"), &[]),
    // `create` changes the chains of these.
    ("unchained", Some("middle"), &[]),
    ("disordered", Some("middle"), &[]),
    ("disguised", Some("signless-middle"), &[]),
    ("overlong", Some("root"), &[]),
    ("forged", Some("root"), &[]),
    ("version-1", Some("root"), &[]),
    ("expired-version-1", Some("root"), &[expired]),
    ("forged-version-1", Some("root"), &[]),
    ("of-version-1", Some("version-1"), &[]),
];

/// The value of `ssl.principal.mapping.rules`.
pub(super) const MAPPING_RULES: &str = "RULE:^CN=([a-z0-9-]+)$/$1/";

/// A client whose name matches none of these rules.
pub(super) const UNMAPPED: &str = "Unmapped";

/// A client whose subject is empty, so that it matches none of them either.
pub(super) const NAMELESS: &str = "nameless";

/// An extended key usage with the purpose `clientAuth`.
const CLIENT_PURPOSE: &[u8] = &[0x30, 10, 6, 8, 43, 6, 1, 5, 5, 7, 3, 2];

/// The entries of a truststore, and the clients that it admits. Each list has names of
/// certificates, separated by spaces.
#[derive(Debug)]
pub(super) struct TrustSetup {
    /// The key entries of the truststore.
    pub(super) keys: &'static str,
    /// The certificate entries of the truststore.
    pub(super) trusted: &'static str,
    /// The clients that Kafka admits.
    pub(super) admitted: &'static str,
}

impl TrustSetup {
    const fn trusting(trusted: &'static str, admitted: &'static str) -> Self {
        Self { keys: "", trusted, admitted }
    }
}

/// The trust setups. The first is that of the general truststore.
pub(super) static TRUST_SETUPS: [TrustSetup; 6] = [
    TrustSetup::trusting(
        "root",
        "root middle leaf for-clients for-anything netscape-client of-middle of-server-middle \
         of-local-middle Unmapped disordered version-1 policy critical-purpose nameless p-521 \
         ed25519 rsa inside aliased of-policy-middle",
    ),
    TrustSetup::trusting("middle", "middle of-middle unchained disordered"),
    TrustSetup::trusting(
        "leaf self-signed expired for-servers signless",
        "leaf self-signed expired for-servers signless",
    ),
    TrustSetup::trusting("old-root short-root signless-root", "of-old-root of-long-middle"),
    TrustSetup::trusting(
        "old-middle signless-middle server-middle",
        "of-old-middle of-server-middle",
    ),
    TrustSetup { keys: "leaf self-signed", trusted: "", admitted: "leaf self-signed" },
];

/// Creates the keys and certificates, by name.
pub(super) fn create() -> BTreeMap<&'static str, Peer> {
    let mut peers: BTreeMap<&'static str, Peer> = BTreeMap::new();
    for &(name, issuer, properties) in CERTIFICATES {
        let mut peer = Peer::new(name, issuer.map(|issuer| &peers[issuer]), |params| {
            for add in properties {
                add(params);
            }
        });
        if name.ends_with("version-1") && !name.starts_with("of-") {
            peer.downgrade(&peers["root"]);
        }
        match name {
            "unchained" => peer.chain.truncate(1),
            "disordered" => {
                peer.chain.swap(1, 2);
                peer.chain.insert(1, peers["unknown-root"].certificate.der().clone());
            }
            "disguised" => peer.disguise_issuer(),
            "overlong" => peer.chain.resize(11, peers["unknown-root"].certificate.der().clone()),
            "forged" | "forged-version-1" => peer.damage_signature(),
            _ => {}
        }
        peers.insert(name, peer);
    }
    peers
}

/// Returns the certificates that clients present: all but the variants of authorities.
pub(super) fn of_clients() -> impl Iterator<Item = &'static str> {
    let is_variant = |name: &str| name.ends_with("-root") || name.ends_with("-middle");
    let names = CERTIFICATES.iter().map(|(name, ..)| *name);
    names.filter(move |name| name.starts_with("of-") || !is_variant(name))
}

fn authority(params: &mut CertificateParams) {
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
}

fn expired(params: &mut CertificateParams) {
    params.not_after = date_time_ymd(2020, 1, 1);
}

fn only_for_handshakes(params: &mut CertificateParams) {
    params.key_usages = vec![DigitalSignature];
}

fn only_for_clients(params: &mut CertificateParams) {
    params.extended_key_usages = vec![ClientAuth];
}

fn only_for_servers(params: &mut CertificateParams) {
    params.extended_key_usages = vec![ServerAuth];
}

/// Limits an authority to the addresses that begin with this byte.
fn only_for_network(params: &mut CertificateParams, first: u8) {
    let network = GeneralSubtree::IpAddress(CidrSubnet::V4([first, 0, 0, 0], [255, 0, 0, 0]));
    params.name_constraints =
        Some(NameConstraints { permitted_subtrees: vec![network], excluded_subtrees: Vec::new() });
}

/// Adds `nsCertType`, whose bit string consists of the number of unused bits and the bits.
fn netscape_type(params: &mut CertificateParams, [unused, bits]: [u8; 2]) {
    let id = [2, 16, 840, 1, 113_730, 1, 1];
    params.custom_extensions.push(CustomExtension::from_oid_content(&id, vec![3, 2, unused, bits]));
}

fn unknown_critical_extension(params: &mut CertificateParams) {
    let mut extension = CustomExtension::from_oid_content(&[1, 2, 3, 4], vec![5, 0]);
    extension.set_criticality(true);
    params.custom_extensions.push(extension);
}

fn only_for_inside(params: &mut CertificateParams) {
    let host = GeneralSubtree::DnsName("inside".to_owned());
    params.name_constraints =
        Some(NameConstraints { permitted_subtrees: vec![host], excluded_subtrees: Vec::new() });
}

fn named_inside(params: &mut CertificateParams) {
    params.subject_alt_names = vec![SanType::DnsName("inside".try_into().expect("a host"))];
}

/// Empties the subject, for which rcgen makes the alternative names critical.
fn nameless(params: &mut CertificateParams) {
    params.distinguished_name = DistinguishedName::new();
}

fn uncritical_names(params: &mut CertificateParams) {
    params.subject_alt_names.clear();
    params.custom_extensions.push(standard(17, &[0x30, 6, 0x87, 4, 127, 0, 0, 1]));
}

fn critical_policy(params: &mut CertificateParams) {
    critical(params, 32, &[0x30, 7, 0x30, 5, 6, 3, 42, 3, 4]);
}

/// Adds a policy with the address of a practice statement.
fn critical_qualified_policy(params: &mut CertificateParams) {
    let policy: &[u8] = &[0x30, 24, 0x30, 22, 6, 3, 42, 3, 4];
    let qualifiers: &[u8] = &[0x30, 15, 0x30, 13, 6, 8, 43, 6, 1, 5, 5, 7, 2, 1, 0x16, 1, b'x'];
    critical(params, 32, &[policy, qualifiers].concat());
}

/// Adds `inhibitPolicyMapping` and `inhibitAnyPolicy`.
fn critical_policy_limits(params: &mut CertificateParams) {
    critical(params, 36, &[0x30, 3, 0x81, 1, 0]);
    critical(params, 54, &[2, 1, 0]);
}

/// Adds `requireExplicitPolicy`, which applies although the extension is not critical.
fn requires_policy(params: &mut CertificateParams) {
    params.custom_extensions.push(standard(36, &[0x30, 3, 0x80, 1, 0]));
}

fn critical_revocation_list(params: &mut CertificateParams) {
    critical(params, 31, &[0x30, 9, 0x30, 7, 0xa0, 5, 0xa0, 3, 0x82, 1, b'x']);
}

fn critical(params: &mut CertificateParams, number: u64, value: &[u8]) {
    let mut extension = standard(number, value);
    extension.set_criticality(true);
    params.custom_extensions.push(extension);
}

/// Returns the extension 2.5.29.`number`.
fn standard(number: u64, value: &[u8]) -> CustomExtension {
    CustomExtension::from_oid_content(&[2, 5, 29, number], value.to_vec())
}
