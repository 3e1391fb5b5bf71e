//! The packages: their contents, and the systemd unit, configuration file and container health
//! check that they ship.

use sapwood_tests::authority::{Authority, text};
use sapwood_tests::packages::{PackagedFile, Packages};
use sapwood_tests::process::{
    Child, CmdOutput, Properties, Sapwood, binary, free_port, run_checked, sapwood_command, signal,
    wait, wait_until_serving, workspace,
};
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

fn packed() -> Packages {
    Packages::around_the_tested_binary("0.0.1").expect("packaging/build")
}

fn unit() -> PathBuf {
    workspace().join("packaging/debian/sapwood.service")
}

#[test]
fn licences_are_listed_for_the_given_target() {
    let script = workspace().join("packaging/third-party");
    for target in ["x86_64-unknown-linux-musl", "aarch64-unknown-linux-musl"] {
        let output =
            run_checked("third-party", Command::new(&script).arg(target), LIMIT).expect(target);
        assert!(output.contains("\nlibmimalloc-sys "), "{target}: {output:.400}");
        assert!(!output.contains("\nserde_derive "), "{target}: macros are not linked");
    }
    assert!(
        run_checked("third-party", &mut Command::new(&script), LIMIT).is_err(),
        "a target is required"
    );
    let mut build = Command::new(workspace().join("packaging/build"));
    let refused = run_checked("packaging/build", build.env("TARGET", "riscv").arg("image"), LIMIT);
    assert!(refused.is_err(), "a target unknown to Debian must be rejected");
}

#[test]
fn the_package_is_reproducible_and_its_files_have_the_right_modes() {
    let packages = packed();
    let files = packages.files().expect("the package's files");
    let (manual, others): (Vec<PackagedFile>, Vec<PackagedFile>) =
        files.into_iter().partition(|file| file.path.starts_with("/usr/share/man/man1/sapwood"));
    assert!(manual.len() > 20, "manual pages are missing: {manual:?}");
    assert!(manual.iter().all(|page| page.mode == "-rw-r--r-- root/root"));
    let (pages, others): (Vec<PackagedFile>, Vec<PackagedFile>) =
        others.into_iter().partition(|file| file.path.ends_with(".md"));
    assert!(pages.iter().any(|page| page.path == "/usr/share/doc/sapwood/operating/broker.md"));
    assert!(pages.iter().all(|page| page.mode == "-rw-r--r-- root/root"));
    let shown: Vec<String> =
        others.iter().map(|file| format!("{} {}", file.mode, file.path)).collect();
    assert_eq!(
        shown,
        [
            "-rw-r--r-- root/root /etc/needrestart/conf.d/sapwood.conf",
            "-rw-r----- root/root /etc/sapwood/server.properties",
            "-rw-r--r-- root/root /lib/systemd/system/sapwood.service",
            "-rwxr-xr-x root/root /usr/bin/sapwood",
            "-rwxr-xr-x root/root /usr/lib/sapwood/can-restart",
            "-rw-r--r-- root/root /usr/share/bash-completion/completions/sapwood",
            "-rw-r--r-- root/root /usr/share/doc/sapwood/CHANGELOG.md.gz",
            "-rw-r--r-- root/root /usr/share/doc/sapwood/changelog.gz",
            "-rw-r--r-- root/root /usr/share/doc/sapwood/console.png",
            "-rw-r--r-- root/root /usr/share/doc/sapwood/copyright",
            "-rw-r--r-- root/root /usr/share/doc/sapwood/third-party-licenses.gz",
            "-rw-r--r-- root/root /usr/share/fish/vendor_completions.d/sapwood.fish",
            "-rw-r--r-- root/root /usr/share/lintian/overrides/sapwood",
            "-rw-r--r-- root/root /usr/share/sapwood/grafana/sapwood.json",
            "-rw-r--r-- root/root /usr/share/sapwood/prometheus/prometheus.yml",
            "-rw-r--r-- root/root /usr/share/sapwood/prometheus/sapwood.rules.yml",
            "-rw-r--r-- root/root /usr/share/zsh/vendor-completions/_sapwood",
        ]
    );
    for (field, value) in [
        ("Package", "sapwood"),
        ("Version", "0.0.1"),
        ("Depends", "adduser"),
        ("Recommends", "ca-certificates"),
    ] {
        assert_eq!(packages.field(field).expect(field), value);
    }
    let root = packages.unpacked().expect("the package unpacks");
    let control = |name: &str| fs::read_to_string(root.join("DEBIAN").join(name)).expect(name);
    assert_eq!(
        control("conffiles"),
        "/etc/needrestart/conf.d/sapwood.conf\n/etc/sapwood/server.properties\n"
    );
    let mut sums = Command::new("md5sum");
    run_checked("md5sum", sums.current_dir(&root).args(["--check", "DEBIAN/md5sums"]), LIMIT)
        .expect("the checksums match");
    for script in ["postinst", "prerm", "postrm"] {
        run_checked(
            script,
            Command::new("sh").arg("-n").arg(root.join("DEBIAN").join(script)),
            LIMIT,
        )
        .expect("the script parses");
    }
    let bytes =
        |packages: &Packages| fs::read(packages.deb().expect("the deb")).expect("a package");
    assert!(bytes(&packages) == bytes(&packed()), "the package is not reproducible");
}

#[test]
fn the_systemd_unit_is_valid_and_hardened() {
    let text = fs::read_to_string(unit()).expect("the unit");
    for line in [
        "Type=notify",
        "Restart=on-failure",
        "WatchdogSec=60",
        "KillSignal=SIGTERM",
        "LimitNOFILE=1048576",
        "OOMScoreAdjust=-500",
        "ProtectSystem=strict",
        "ReadWritePaths=/var/lib/sapwood",
        "NoNewPrivileges=yes",
        "CapabilityBoundingSet=",
        "User=sapwood",
        "LogsDirectory=sapwood",
        "Environment=XDG_DATA_HOME=/var/lib",
    ] {
        assert!(text.lines().any(|each| each == line), "{line} is missing from the unit");
    }
    Command::new("systemd-analyze")
        .arg("--version")
        .output()
        .expect("this test needs systemd-analyze");
    // The command checks that the unit's program exists, so use the path of the binary under test.
    let mut verify = Command::new("systemd-analyze");
    let dir = tempfile::tempdir().expect("a directory");
    let here = dir.path().join("sapwood.service");
    let program = binary().expect("the binary").canonicalize().expect("the binary's path");
    let placed = text.replace("/usr/bin/sapwood", &program.display().to_string());
    fs::write(&here, placed).expect("write the unit");
    let output =
        CmdOutput::by(verify.args(["verify", "--man=no"]).arg(&here)).expect("systemd-analyze");
    assert_eq!((output.code, output.err.as_str()), (Some(0), ""), "{}", output.out);
    let mut security = Command::new("systemd-analyze");
    security.args(["security", "--offline=true", "--threshold=15", "--no-pager"]);
    let output = CmdOutput::by(security.arg(unit())).expect("systemd-analyze");
    assert_eq!(output.code, Some(0), "the exposure is above 1.5:\n{}{}", output.out, output.err);
}

#[test]
fn the_packaged_configuration_starts_a_broker() {
    let file = workspace().join("packaging/debian/server.properties");
    let path = file.to_str().expect("a path in UTF-8");
    let check =
        CmdOutput::by_sapwood(&["server", "check-config", "--strict", path]).expect("sapwood");
    assert_eq!((check.code, check.err.as_str()), (Some(0), ""));
    let dir = tempfile::tempdir().expect("a directory");
    let address: SocketAddr = (Ipv4Addr::LOCALHOST, free_port()).into();
    let mut start = sapwood_command().expect("the binary");
    start.args(["server", "start", "--config", path]);
    start.arg("--override").arg(format!("log.dirs={}", dir.path().join("data").display()));
    for key in ["listeners", "advertised.listeners"] {
        start.arg("--override").arg(format!("{key}=PLAINTEXT://{address}"));
    }
    let mut broker =
        Child::start("sapwood", &mut start, &dir.path().join("log")).expect("sapwood starts");
    let serving = wait_until_serving(address, LIMIT);
    assert!(serving.is_ok(), "{}", broker.output_tail());
    assert!(broker.stop(LIMIT).expect("sapwood exits").success());
}

/// The health check used to test the whole cluster, which caused healthy containers to be replaced.
#[test]
fn the_health_check_of_the_container_only_depends_on_its_own_broker() {
    let image = fs::read_to_string(workspace().join("packaging/Containerfile")).expect("the file");
    let check = image.lines().find(|line| line.starts_with("HEALTHCHECK")).expect("a health check");
    let (_, words) = check.split_once(" CMD ").expect("a command");
    let words: Vec<String> = serde_json::from_str(words).expect("a list of words");
    // Use a private copy of the binary, so that no other broker is running from it, just as in a
    // container.
    let dir = tempfile::tempdir().expect("a directory");
    let program = dir.path().join("sapwood");
    run_checked("cp", Command::new("cp").arg(binary().expect("the binary")).arg(&program), LIMIT)
        .expect("a copy");
    let check =
        || CmdOutput::by(Command::new(&program).args(&words[1..])).expect("sapwood runs").code;
    assert_eq!(check(), Some(1), "no broker is running");

    let authority = Authority::new("ours").expect("an authority");
    let key_store = authority.sign("broker", &["127.0.0.1"]).expect("a certificate");
    let port = free_port();
    for http in [format!(":{port}"), format!("https://127.0.0.1:{port}"), String::new()] {
        let mut properties = Properties::alone(dir.path());
        properties.set("http.listener", &http).set("ssl.keystore.location", &text(&key_store)).set(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        );
        let mut broker = Sapwood::of_release(properties, &program).expect("a broker");
        assert_eq!(check(), Some(0), "http.listener={http}");
        signal::freeze(broker.pid());
        assert_eq!(check(), Some(1), "the broker hangs; http.listener={http}");
        broker.kill();
    }

    // The other controllers never start.
    let home = tempfile::tempdir().expect("a directory");
    let mut properties = Properties::alone(home.path());
    let own = properties.get("controller.quorum.bootstrap.servers");
    let voters = format!("1@{own},2@127.0.0.1:{},3@127.0.0.1:{}", free_port(), free_port());
    properties
        .set("controller.quorum.bootstrap.servers", "")
        .set("controller.quorum.voters", &voters)
        .set("http.listener", &format!("127.0.0.1:{port}"));
    let _alone = Sapwood::launch(&properties, Command::new(&program)).expect("sapwood starts");
    wait::until("a healthy broker", LIMIT, || (check() == Some(0)).then_some(()))
        .expect("the broker is healthy");
}
