//! Installation, upgrade and removal of the packages, with the real dpkg, rpm and systemd.

use sapwood_tests::packages::{Machine, Packages};
use sapwood_tests::process::{Child, CmdOutput, free_port, sapwood_command, wait};
use std::path::PathBuf;

use super::LIMIT;

const LEFT_RUNNING: &str = "To restart it anyway:                   systemctl restart sapwood";
const ADMIN: &str = "sapwood --command-config /etc/sapwood/admin.properties";

#[test]
#[ignore = "soak tier"]
fn an_upgrade_of_the_deb_restarts_the_broker_only_if_that_is_safe() {
    let machine = with_packages(|packages| packages.deb().expect("a deb"));
    assert!(machine.sh("dpkg --install /srv/old").contains("systemctl enable --now sapwood"));
    machine.sh("test -z \"$(ls -A /var/lib/sapwood)\"; systemctl enable --now sapwood");
    upgrades(&machine, "dpkg --install /srv/new");
    machine.sh("systemctl is-enabled sapwood");
    is_removed_by(&machine, "dpkg --purge sapwood");
}

#[test]
#[ignore = "soak tier"]
fn an_upgrade_of_the_rpm_restarts_the_broker_only_if_that_is_safe() {
    let machine = with_packages(|packages| packages.rpm().expect("an rpm"));
    // Debian's own packages are not in rpm's database.
    machine.sh("rpm --install --nodeps /srv/old && systemctl enable --now sapwood");
    machine.sh("rpm --verify --nodeps sapwood");
    upgrades(&machine, "rpm --upgrade --replacepkgs --nodeps /srv/new");
    is_removed_by(&machine, "rpm --erase sapwood");
}

/// Boots a machine with two versions of a package in `/srv`.
fn with_packages(package: impl Fn(&Packages) -> PathBuf) -> Machine {
    let machine = Machine::boot().expect("a machine");
    for (version, path) in [("1.0.0-rc.1", "srv/old"), ("1.0.0", "srv/new")] {
        let packages = Packages::around_the_tested_binary(version).expect("packaging/build");
        machine.copy(&package(&packages), path);
    }
    machine
}

/// Upgrades a single broker, and then a node of a secured cluster in different states.
fn upgrades(machine: &Machine, command: &str) {
    let upgrade = |is_restarted: bool| {
        let pid = || machine.sh("systemctl show --property MainPID --value sapwood");
        let before = pid();
        let output = machine.sh(command);
        machine.sh("systemctl is-active sapwood");
        assert_eq!(pid() != before, is_restarted, "{output}");
        assert_eq!(output.contains(LEFT_RUNNING), !is_restarted, "{output}");
        assert!(!output.contains("downgrading"), "{output}");
        output
    };
    let modes =
        machine.sh("stat --format '%U:%G %a' /var/lib/sapwood /etc/sapwood/server.properties");
    assert_eq!(modes, "sapwood:sapwood 750\nroot:sapwood 640\n");
    machine.sh("sapwood topic create single && echo kept | sapwood topic produce single");
    upgrade(true);
    assert_eq!(machine.sh("sapwood --quiet topic consume single -o start -e"), "kept\n");

    machine.sh("echo num.partitions=none >> /etc/sapwood/server.properties");
    assert!(upgrade(false).contains("num.partitions"), "the new version would not start");

    form_secured_cluster(machine);
    machine.until("/usr/lib/sapwood/can-restart");
    upgrade(true);

    machine.until(&format!("{ADMIN} cluster health"));
    machine.sh("systemctl stop node-3");
    let refusal = upgrade(false);
    assert!(refusal.contains("node 2 cannot be stopped safely"), "{refusal}");
    assert!(refusal.contains("logs-0"), "{refusal}");

    // Without a majority, no node can respond, and the last node must not be mistaken for a single
    // broker.
    machine.sh("systemctl stop node-1");
    upgrade(false);
}

/// Makes the service node 2 of three. Only the service's environment has that id, so the check must
/// not rely on the file alone.
fn form_secured_cluster(machine: &Machine) {
    machine.sh(
        r#"systemctl stop sapwood
        find /var/lib/sapwood -mindepth 1 -delete
        cd /etc/sapwood
        sapwood server secure /etc/sapwood --host 127.0.0.1 --host 127.0.0.2 --host 127.0.0.3 --port 9092
        for n in 1 2 3; do sed -i "/^listeners=/s|//:|//127.0.0.$n:|g" 127.0.0.$n.properties; done
        sed 's/^node.id=.*/node.id=1/' 127.0.0.2.properties > server.properties
        echo SAPWOOD_NODE_ID=2 > /etc/default/sapwood
        for n in 1 3; do
            systemd-run --unit node-$n sapwood server start --config $PWD/127.0.0.$n.properties --dir /srv/node-$n --override http.listener=
        done
        systemctl start sapwood"#,
    );
    machine.until(&format!("{ADMIN} topic create logs"));
}

fn is_removed_by(machine: &Machine, command: &str) {
    let output = machine.sh(command);
    assert!(output.contains("the records in /var/lib/sapwood are kept"), "{output}");
    assert_eq!(machine.sh("systemctl show --property MainPID --value sapwood"), "0\n");
    machine.sh(
        "test ! -e /usr/bin/sapwood; test ! -e /usr/lib/sapwood; test -d /var/lib/sapwood/logs-0",
    );
    machine.sh("test ! -L /etc/systemd/system/multi-user.target.wants/sapwood.service");
}

#[test]
#[ignore = "soak tier"]
fn a_node_that_is_only_a_controller_can_stop_while_a_majority_remains() {
    let dir = tempfile::tempdir().expect("a directory");
    let ports = [free_port(), free_port(), free_port()];
    let voters =
        format!("0@127.0.0.1:{},1@127.0.0.1:{},2@127.0.0.1:{}", ports[0], ports[1], ports[2]);
    let server = |verb: &str, id: usize| {
        let mut command = sapwood_command().expect("the binary");
        command
            .args(["server", verb, "--node-id", &id.to_string(), "--dir"])
            .arg(dir.path().join(id.to_string()));
        command
            .env("SAPWOOD_PROCESS_ROLES", "controller")
            .env("SAPWOOD_CONTROLLER_QUORUM_VOTERS", &voters);
        command.env("SAPWOOD_LISTENERS", format!("CONTROLLER://127.0.0.1:{}", ports[id]));
        command
            .env("SAPWOOD_CONTROLLER_LISTENER_NAMES", "CONTROLLER")
            .arg("--override=http.listener=");
        command
    };
    let log = dir.path().join("log");
    let mut nodes = [0, 1, 2]
        .map(|id| Child::start("a controller", &mut server("start", id), &log).expect("it starts"));
    let answers = |id: usize, code: i32| {
        let can_stop = || CmdOutput::by(&mut server("can-stop", id)).expect("sapwood runs");
        let answered =
            wait::until("the answer", LIMIT, || (can_stop().code == Some(code)).then_some(()));
        assert!(answered.is_ok(), "node {id}: {}", can_stop().err);
    };
    for id in 0..3 {
        answers(id, 0);
    }
    nodes[2].kill();
    for id in 0..2 {
        answers(id, 10);
    }
}
