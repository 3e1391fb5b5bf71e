//! `packaging/release`, with the binary under test and a stand-in for the other architecture; and
//! the workflow that runs it.

use sapwood_tests::packages::{foreign_program, release_command};
use sapwood_tests::peers::debian::Root;
use sapwood_tests::peers::{conda, python_packages};
use sapwood_tests::process::{binary, run_checked, workspace};
use serde_json::Value;
use std::env::consts::ARCH;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(1200);

const FILES: &str = "\
SHA256SUMS
sapwood-1.2.3-1.aarch64.rpm
sapwood-1.2.3-1.x86_64.rpm
sapwood-1.2.3-linux-aarch64-debug.tar.gz
sapwood-1.2.3-linux-aarch64.cdx.json
sapwood-1.2.3-linux-aarch64.tar.gz
sapwood-1.2.3-linux-x86_64-debug.tar.gz
sapwood-1.2.3-linux-x86_64.cdx.json
sapwood-1.2.3-linux-x86_64.tar.gz
sapwood-1.2.3-minimal-oci.tar
sapwood-1.2.3-oci.tar
sapwood-1.2.3-py3-none-manylinux2014_aarch64.manylinux_2_17_aarch64.musllinux_1_1_aarch64.whl
sapwood-1.2.3-py3-none-manylinux2014_x86_64.manylinux_2_17_x86_64.musllinux_1_1_x86_64.whl
sapwood-1.2.3.tgz
sapwood_1.2.3_amd64.deb
sapwood_1.2.3_arm64.deb
";

const VALIDATE_SBOM: &str = "
import sys
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
sys.exit(JsonStrictValidator(SchemaVersion.V1_5).validate_str(open(sys.argv[1]).read()))";

fn sh(dir: &Path, script: &str) -> String {
    let mut shell = Command::new("sh");
    shell.current_dir(dir).env("LC_ALL", "C").args(["-ec", script]);
    run_checked("sh", &mut shell, LIMIT).unwrap_or_else(|error| panic!("{error:#}"))
}

#[test]
#[ignore = "soak tier"]
fn a_release_is_complete_and_reproducible() {
    let dir = tempfile::tempdir().expect("a directory");
    let foreign = foreign_program(dir.path()).expect("a program");
    let out = dir.path().join("out");
    let build = || {
        let mut release =
            release_command(binary().expect("the binary"), &foreign).expect("the tools");
        release.env("OUT", &out).env("VERSION", "1.2.3").env("COMPRESSION", "fast");
        run_checked("packaging/release", release.env("IMAGE", "registry.example/ours"), LIMIT)
            .expect("a release");
        sh(&out, "sha256sum --check --quiet SHA256SUMS; cat SHA256SUMS")
    };
    let sums = build();
    assert_eq!(build(), sums);
    assert_eq!(sh(&out, "ls"), FILES);
    assert_eq!(sums.lines().count(), FILES.lines().count() - 1);

    for (cpu, architecture) in [("x86_64", "amd64"), ("aarch64", "arm64")] {
        let name = format!("sapwood-1.2.3-linux-{cpu}");
        sh(&out, &format!("tar -xf {name}.tar.gz; tar -xf {name}-debug.tar.gz"));
        let prefix = out.join(&name);
        sh(
            &prefix,
            "ls bin/sapwood.debug share/man/man1/sapwood-topic.1.gz share/zsh/site-functions/_sapwood",
        );
        let sections = sh(&prefix, "readelf --file-header --sections --wide bin/sapwood");
        assert!(sections.contains(".gnu_debuglink") && !sections.contains(".symtab"), "{sections}");
        assert_eq!(sections.contains("AArch64"), cpu == "aarch64");
        let digest = sh(&prefix, "sha256sum < bin/sapwood");
        let deb = format!("dpkg-deb --fsys-tarfile sapwood_1.2.3_{architecture}.deb");
        assert_eq!(sh(&out, &format!("{deb} | tar -xO ./usr/bin/sapwood | sha256sum")), digest);
        assert_eq!(binary_in_image(&out, architecture), digest);
        check_sbom(&out.join(format!("{name}.cdx.json")), &digest);
    }
    sh(&out, &format!("sapwood-1.2.3-linux-{ARCH}/bin/sapwood --version"));
    let chart = sh(&out, "tar -xOf sapwood-1.2.3.tgz sapwood/Chart.yaml sapwood/values.yaml");
    for line in ["version: 1.2.3", "appVersion: 1.2.3", "  repository: registry.example/ours"] {
        assert!(chart.lines().any(|each| each == line), "{line} is missing from the chart");
    }
}

/// Lets skopeo select the image for an architecture, and returns the output of `sha256sum` for its
/// binary.
fn binary_in_image(out: &Path, architecture: &str) -> String {
    let skopeo = Root::unpacked(
        "skopeo",
        &["skopeo", "libgpgme11", "libassuan0", "libdevmapper1.02.1", "libsubid4"],
    );
    let mut copy = skopeo.expect("skopeo").command("usr/bin/skopeo");
    copy.current_dir(out).args(["--insecure-policy", "--override-arch", architecture, "copy"]);
    copy.args(["oci-archive:sapwood-1.2.3-oci.tar", &format!("dir:{architecture}")]);
    run_checked("skopeo", &mut copy, LIMIT).expect("skopeo accepts the archive");
    let manifest = json(&out.join(architecture).join("manifest.json"));
    let layer =
        manifest["layers"][0]["digest"].as_str().expect("a layer").trim_start_matches("sha256:");
    sh(out, &format!("tar -xOf {architecture}/{layer} usr/bin/sapwood | sha256sum"))
}

fn check_sbom(path: &Path, digest: &str) {
    let validator =
        python_packages("cyclonedx", &["cyclonedx-python-lib[json-validation]==11.14.0"]);
    let mut python = Command::new("python3");
    python
        .env("PYTHONPATH", validator.expect("the validator"))
        .args(["-c", VALIDATE_SBOM])
        .arg(path);
    run_checked("the validator", &mut python, LIMIT).expect("the SBOM is valid");
    let sbom = json(path);
    assert_eq!(
        sbom["metadata"]["component"]["hashes"][0]["content"].as_str(),
        digest.split(' ').next()
    );
    let components = sbom["components"].as_array().expect("components");
    let has = |name: &str| components.iter().any(|component| component["name"] == name);
    for linked in ["tokio", "aws-lc", "mimalloc", "zstd-sys", "musl"] {
        assert!(has(linked), "{linked} is missing");
    }
    for other in ["proptest", "cc", "syn", "libgssapi", "windows-sys"] {
        assert!(!has(other), "{other} is not linked");
    }
}

fn json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).expect("the file exists")).expect("JSON")
}

#[test]
#[ignore = "soak tier"]
fn mistakes_are_reported_before_anything_is_built() {
    let dir = tempfile::tempdir().expect("a directory");
    let native = binary().expect("the binary");
    let foreign = foreign_program(dir.path()).expect("a program");
    let refusal = |mut release: Command| {
        let failed = run_checked("packaging/release", release.env("OUT", dir.path()), LIMIT);
        format!("{:#}", failed.expect_err("a refusal"))
    };
    let release = |native, foreign| release_command(native, foreign).expect("the tools");
    assert!(
        refusal(release(&foreign, native)).contains(&format!("is not a Linux program for {ARCH}"))
    );
    assert!(refusal(release(native, &foreign)).contains("is not empty"));
    sh(
        dir.path(),
        "for tool in bash dirname basename realpath sed uname; do ln -s $(command -v $tool) .; done",
    );
    let mut bare = release(native, &foreign);
    bare.env("PATH", dir.path());
    assert!(refusal(bare).contains("release: cannot find rustup; install Rust"));
}

#[test]
#[ignore = "soak tier"]
fn the_scripts_and_the_workflow_pass_their_linters() {
    let shellcheck = Root::unpacked("shellcheck", &["shellcheck"])
        .expect("ShellCheck")
        .path("usr/bin/shellcheck");
    let scripts = "build release common.sh static-binary can-restart debian/postinst debian/prerm debian/postrm";
    let mut check = Command::new(&shellcheck);
    check.current_dir(workspace()).args(scripts.split(' ').map(|name| format!("packaging/{name}")));
    run_checked("shellcheck", &mut check, LIMIT).expect("no findings");
    let mut lint = Command::new(
        conda::environment("actionlint", &["actionlint=1.7"])
            .expect("actionlint")
            .join("bin/actionlint"),
    );
    lint.current_dir(workspace())
        .arg("-shellcheck")
        .arg(shellcheck)
        .arg(".github/workflows/release.yml");
    run_checked("actionlint", &mut lint, LIMIT).expect("no findings");
}
