//! Runs the commands of docs/operating/first-cluster.md, unchanged, against three machines with
//! systemd.

use std::fs;
use std::path::Path;
use std::process::Command;

use sapwood_tests::examples::page;
use sapwood_tests::packages::{Machine, Packages};
use sapwood_tests::peers::prometheus;
use sapwood_tests::process::{binary, run_checked, workspace};

use super::LIMIT;

#[test]
#[ignore = "slow: it boots three machines"]
fn the_guide_leads_to_a_secured_cluster_that_prometheus_scrapes() {
    let boot = |_| Machine::boot().expect("a machine");
    let machines: Vec<_> = (0..3).map(boot).collect();
    let dir = tempfile::tempdir().expect("a directory");
    let packages = Packages::around_the_tested_binary("1.0.0").expect("packaging/build");
    let deb = packages.deb().expect("a deb");
    fs::copy(deb, dir.path().join("sapwood_1.0.0.deb")).expect("a copy");
    let steps = page(Path::new("docs/operating/first-cluster.md")).expect("the page");
    let steps: String = steps.into_iter().map(|example| example.text).collect();
    fs::write(dir.path().join("steps"), steps).expect("a file");

    let mut workstation = Command::new("nsenter");
    workstation.args(["--net", "--target", machines[0].init(), "unshare", "--mount", "bash"]);
    workstation.arg(workspace().join("tests/tests/system/packages_shipped/workstation.sh"));
    workstation.args(machines.iter().map(Machine::init)).current_dir(dir.path());
    workstation.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin").env("HOME", dir.path());
    workstation.env("BINARY", binary().expect("the binary"));
    workstation.env("PROMETHEUS", prometheus::program().expect("Prometheus"));
    run_checked("the guide", &mut workstation, LIMIT * 5)
        .unwrap_or_else(|error| panic!("{error:#}"));
}
