//! The shipped packages with the static binary, run in a clean Debian root file system and in the
//! minimal root file system of the container image. The modules use the binary under test instead,
//! and need no release build.

mod containers;
mod first_cluster;
mod release;
mod upgrades;

use sapwood_tests::packages::{CleanRoot, Packages, static_binary};
use sapwood_tests::process::{
    Child, Sapwood, free_port, run_checked, signal, wait, wait_until_serving, workspace,
};
use std::collections::BTreeSet;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);

fn binary() -> std::path::PathBuf {
    static_binary().expect("the static binary")
}

fn shipped(version: &'static str) -> Packages {
    Packages::around(&binary(), version).expect("packaging/build")
}

#[test]
#[ignore = "soak tier"]
fn the_binary_is_static_and_contains_no_paths_of_the_build_machine() {
    // Check the shipped binary: debug information, which contains such paths, is in a separate
    // file.
    let packages = shipped("0.0.1");
    let binary = packages.unpacked().expect("the package unpacks").join("usr/bin/sapwood");
    let mut readelf = Command::new("readelf");
    let headers = run_checked(
        "readelf",
        readelf.args(["--program-headers", "--dynamic"]).arg(&binary),
        LIMIT,
    );
    let headers = headers.expect("an ELF file");
    assert!(!headers.contains("INTERP") && !headers.contains("NEEDED"), "{headers}");
    let text = fs::read(&binary).expect("the binary");
    let top = workspace().display().to_string();
    let named = text.windows(top.len()).any(|bytes| bytes == top.as_bytes());
    assert!(!named, "the binary contains the path {top}");
}

/// The image's root file system is minimal: no shell, no C library, and no host names except those
/// in its own files.
#[test]
#[ignore = "soak tier"]
fn the_container_image_accepts_kafkas_environment_variables() {
    let packages = shipped("0.0.1");
    let image = packages.image().expect("the image's root");
    let roots = std::fs::read_to_string(image.join("etc/ssl/certs/ca-certificates.crt"));
    assert!(roots.expect("root certificates").matches("BEGIN CERTIFICATE").count() > 50);
    let address: SocketAddr = (Ipv4Addr::LOCALHOST, free_port()).into();
    let inside = |arguments: &[&str]| -> Command {
        let mut command = Command::new("chroot");
        command.arg("--userspec=10001:10001").arg(&image).arg("/usr/bin/sapwood").args(arguments);
        command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
        command
    };
    let owned = |path: &str| std::os::unix::fs::chown(image.join(path), Some(10001), Some(10001));
    owned("var/lib/sapwood").expect("the directory belongs to the image's user");
    let mut start = inside(&["server", "start"]);
    start.env("KAFKA_LISTENERS", format!("PLAINTEXT://{address}"));
    start.env("KAFKA_ADVERTISED_LISTENERS", format!("PLAINTEXT://localhost:{}", address.port()));
    // A variable that the image sets, and two that its user sets.
    start.env("XDG_DATA_HOME", "/var/lib");
    start.env("KAFKA_NUM_PARTITIONS", "5").env("KAFKA_LOG_DIRS", "/var/lib/sapwood/chosen");
    let log = tempfile::NamedTempFile::new().expect("a file");
    let mut broker = Child::start("the image", &mut start, log.path()).expect("sapwood starts");
    let serving = wait_until_serving(address, LIMIT);
    assert!(serving.is_ok(), "{}", broker.output_tail());
    let by_name = format!("localhost:{}", address.port());
    let mut create = inside(&["topic", "create", "made", "-b", &by_name]);
    run_checked("topic create", &mut create, LIMIT).expect("host names resolve in an empty root");
    let mut list = inside(&["topic", "list", "-o", "csv", "-b", &by_name]);
    let listed = run_checked("topic list", &mut list, LIMIT).expect("a list");
    assert!(listed.contains("made,5,1"), "the environment sets num.partitions: {listed}");
    assert!(image.join("var/lib/sapwood/chosen/made-0").is_dir(), "the environment sets log.dirs");
    assert!(broker.stop(LIMIT).expect("sapwood exits").success());
}

#[test]
#[ignore = "soak tier"]
fn the_package_can_be_installed_upgraded_removed_and_purged() {
    let root = CleanRoot::create().expect("a clean Debian");
    let old = shipped("0.0.1");
    let new = shipped("0.0.2");
    for (packages, name) in [(&old, "old.deb"), (&new, "new.deb")] {
        let deb = packages.deb().expect("the package's name");
        fs::copy(deb, root.path(&format!("var/{name}"))).expect("copy the package");
    }
    let sh = |line: &str| root.sh(line).unwrap_or_else(|error| panic!("{line}: {error:#}"));
    sh("dpkg --install /var/old.deb");
    assert_eq!(sh("sapwood --version"), "sapwood 0.1.0\n");
    assert_eq!(sh("dpkg --verify sapwood"), "", "a file was changed");
    let directory = "stat --format '%U:%G %a' /var/lib/sapwood";
    assert_eq!(sh(directory), "sapwood:sapwood 750\n");
    sh("test ! -L /etc/systemd/system/multi-user.target.wants/sapwood.service");
    runs_with_the_packaged_file(&root);
    sh("echo num.partitions=7 >> /etc/sapwood/server.properties");
    sh("dpkg --install /var/new.deb");
    assert_eq!(sh("tail -1 /etc/sapwood/server.properties"), "num.partitions=7\n");
    sh("dpkg --remove sapwood");
    sh("test -f /etc/sapwood/server.properties && test ! -e /usr/bin/sapwood");
    let purged = sh("dpkg --purge sapwood");
    assert!(purged.contains("the records in /var/lib/sapwood are kept"), "{purged}");
    sh("test ! -e /etc/sapwood && test -d /var/lib/sapwood/__cluster_metadata-0");
    sh(
        "rm -r /var/lib/sapwood; dpkg --install /var/new.deb; dpkg --purge sapwood; test ! -e /var/lib/sapwood",
    );
}

/// Follows docs/operating/security.md. Previously, the service could not read the files that root
/// had created.
#[test]
#[ignore = "soak tier"]
fn the_service_starts_with_the_files_of_server_secure() {
    let root = CleanRoot::create().expect("a clean Debian");
    let deb = shipped("0.0.1");
    fs::copy(deb.deb().expect("the package's name"), root.path("var/new.deb")).expect("a copy");
    let sh = |line: &str| root.sh(line).unwrap_or_else(|error| panic!("{line}: {error:#}"));
    sh("dpkg --install /var/new.deb");
    // Controllers use the port after the one for clients.
    let http = free_port();
    let port = free_port();
    sh(&format!(
        "sapwood server secure /etc/sapwood --host 127.0.0.8 --port {port} --http-port {http}"
    ));
    sh("cp /etc/sapwood/127.0.0.8.properties /etc/sapwood/server.properties");
    serves(&root, &[], "--command-config /etc/sapwood/admin.properties");
}

fn runs_with_the_packaged_file(root: &CleanRoot) {
    let address: SocketAddr = (Ipv4Addr::LOCALHOST, free_port()).into();
    let listener = format!("PLAINTEXT://{address}");
    let keys = ["SAPWOOD_LISTENERS", "SAPWOOD_ADVERTISED_LISTENERS"];
    serves(root, &keys.map(|key| (key, listener.as_str())), &format!("-b {address}"));
}

/// Starts the broker as the service would, with the package's user and configuration file. Creates
/// a topic with the `client` flags.
fn serves(root: &CleanRoot, environment: &[(&str, &str)], client: &str) {
    let mut start = root.command("setpriv");
    start.args(["--reuid=sapwood", "--regid=sapwood", "--clear-groups", "--no-new-privs"]);
    start.args(["/usr/bin/sapwood", "server", "start"]);
    start.args(["--config", "/etc/sapwood/server.properties"]);
    start.env("XDG_DATA_HOME", "/var/lib").envs(environment.iter().copied());
    let log = tempfile::NamedTempFile::new().expect("a file");
    let mut broker = Child::start("the package", &mut start, log.path()).expect("sapwood starts");
    let sapwood = |command: &str| root.sh(&format!("sapwood {client} {command}"));
    let serving = wait::until("the broker", LIMIT, || sapwood("topic list").ok());
    assert!(serving.is_ok(), "{}", broker.output_tail());
    sapwood("topic create made").expect("the topic is created");
    // The child process is `unshare`. Its `--kill-child` does not apply to the broker, which has
    // changed its user. So kill the broker directly, as if the machine had gone down.
    let unshare = broker.pid();
    let children = fs::read_to_string(format!("/proc/{unshare}/task/{unshare}/children"));
    let broker_pid = children.expect("its children").trim().parse().expect("a single child");
    signal::kill(broker_pid);
    assert!(!broker.wait(LIMIT).expect("unshare exits with its child").success());
}

/// A system call that the unit's `SystemCallFilter=` forbids would kill the broker when it first
/// needs it, perhaps much later.
#[test]
#[ignore = "soak tier"]
fn the_broker_makes_no_system_call_that_the_unit_forbids() {
    for tool in ["strace", "systemd-analyze"] {
        assert!(Command::new(tool).arg("--help").output().is_ok(), "this test needs {tool}");
    }
    let dir = tempfile::tempdir().expect("a directory");
    let calls = dir.path().join("calls");
    let properties = sapwood_tests::process::Properties::alone(dir.path());
    let mut strace = Command::new("strace");
    strace.args(["-D", "-f", "-qq", "-o"]).arg(&calls).arg(binary());
    let mut broker = Sapwood::launch(&properties, strace).expect("sapwood starts");
    let serving = wait_until_serving(properties.address(), LIMIT);
    assert!(serving.is_ok(), "{}", broker.output_tail());
    let address = properties.address().to_string();

    for arguments in [
        ["topic", "create", "t", "-c", "segment.bytes=1048576"].as_slice(),
        &["topic", "describe", "t"],
        &["topic", "consume", "t", "-o", "start", "-e", "-g", "g"],
        &["topic", "delete", "t", "-y"],
    ] {
        let mut command = Command::new(binary());
        let done = run_checked("sapwood", command.args(arguments).args(["-b", &address]), LIMIT);
        done.unwrap_or_else(|error| panic!("{arguments:?}: {error:#}"));
    }
    assert!(broker.stop(LIMIT).expect("sapwood exits").success(), "{}", broker.output_tail());
    let made = calls_made(&calls);
    assert!(made.contains("accept4") && made.contains("fdatasync"), "{made:?}");
    let allowed = calls_allowed();
    let refused: Vec<&String> = made.difference(&allowed).collect();
    assert!(refused.is_empty(), "the unit forbids {refused:?}");
}

/// The names of the system calls in a trace. They follow the process id on each line.
fn calls_made(trace: &Path) -> BTreeSet<String> {
    let text = fs::read_to_string(trace).expect("the trace");
    let name = |line: &str| {
        let call = line.split_whitespace().nth(1)?.split('(').next()?;
        call.chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_')
            .then(|| call.to_owned())
    };
    text.lines().filter(|line| line.contains('(')).filter_map(name).collect()
}

fn calls_allowed() -> BTreeSet<String> {
    let mut allowed = group("@system-service");
    for refused in ["@privileged", "@resources"] {
        let refused = group(refused);
        allowed.retain(|call| !refused.contains(call));
    }
    allowed
}

/// The system calls of a group, including those of nested groups.
fn group(name: &str) -> BTreeSet<String> {
    let mut analyze = Command::new("systemd-analyze");
    let output = run_checked("systemd-analyze", analyze.args(["syscall-filter", name]), LIMIT);
    let output = output.expect("a group of system calls");
    let members = output.lines().skip(1).map(str::trim).filter(|line| !line.starts_with('#'));
    let of = |member: &str| {
        if member.starts_with('@') { group(member) } else { BTreeSet::from([member.to_owned()]) }
    };
    members.filter(|member| !member.is_empty()).flat_map(of).collect()
}
