//! The container image in Podman and Docker, and the Compose files.

use sapwood_tests::packages::{Machine, Packages};
use sapwood_tests::peers::debian::Root;
use sapwood_tests::peers::{SeaweedFs, Serializers, conda};
use sapwood_tests::peers::{go_program, java_classes, maven, python_packages};
use sapwood_tests::process::{binary, run_checked, workspace};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

use super::LIMIT;

/// Replaces the Prometheus image, which would have to be downloaded, with Debian's program.
const DEBIAN_PROMETHEUS: &str = r#"{"services": {"prometheus": {
    "image": "localhost/sapwood", "user": "0", "healthcheck": {"disable": true}, "volumes": ["/srv/prometheus:/usr/bin/prometheus"],
    "entrypoint": ["prometheus", "--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]}}}"#;

/// Does the same for the image of SeaweedFS.
const CONDA_SEAWEEDFS: &str = r#"{"services": {"store": {
    "image": "localhost/sapwood", "user": "0", "volumes": ["/srv/weed:/usr/bin/weed"], "entrypoint": ["weed"]}}}"#;

/// Boots a machine that has the image in `/srv/image.tar`, and a copy of `packaging`.
fn with_image(containerfile: &str) -> Machine {
    let machine = Machine::boot().expect("a machine");
    let packages = Packages::around_the_tested_binary("0.0.1").expect("packaging/build");
    let image = packages.image().expect("the image's root");
    // Unlike the shipped binary, the binary under test needs shared libraries. The image has no
    // ld.so.cache, so they must be in the loader's default directories.
    let script = r#"grep -q image-shell "$1" || rm -r image-shell
        for library in $(ldd image/usr/bin/sapwood | grep -o '/[^ ]*'); do
            case $library in /lib* | /usr/lib*) path=$library ;; *) path=/usr/lib/${library##*/} ;; esac
            [ -L "image-shell$path" ] || [ -e "image-shell$path" ] || install -D "$library" "image$path"; done
        "$0" --file "$1" --name localhost/sapwood:0.0.1 --level 1 --output image.tar "$(dpkg --print-architecture)=.""#;
    let mut shell = Command::new("sh");
    shell
        .current_dir(image.join(".."))
        .args(["-ec", script])
        .arg(workspace().join("packaging/oci-archive"))
        .arg(containerfile);
    run_checked("packaging/oci-archive", &mut shell, LIMIT).expect("an archive");
    machine.copy(&image.join("../image.tar"), "srv/image.tar");
    machine.copy(&image.join("usr/bin/sapwood"), "usr/local/bin/sapwood");
    machine.copy(&workspace().join("packaging"), "srv/packaging");
    machine
}

#[test]
#[ignore = "soak tier"]
fn podman_runs_the_image_and_its_health_check() {
    assert_runs_in_podman("Containerfile", 1000);
}

#[test]
#[ignore = "soak tier"]
fn podman_runs_the_minimal_image_and_its_health_check() {
    assert_runs_in_podman("Containerfile.minimal", 10001);
}

fn assert_runs_in_podman(containerfile: &str, user: u32) {
    let machine = with_image(containerfile);
    assert!(machine.sh("podman load --input /srv/image.tar").contains("localhost/sapwood:0.0.1"));
    machine.sh(
        "skopeo copy --format v2s2 oci-archive:/srv/image.tar containers-storage:localhost/sapwood",
    );
    machine.sh("podman --runtime runc run --detach --name broker --pids-limit 0 --network host localhost/sapwood");
    machine.until("podman healthcheck run broker");
    machine.until("podman exec broker sapwood topic create logs");
    assert_eq!(
        machine.sh("stat --format %u /proc/$(podman inspect --format '{{.State.Pid}}' broker)"),
        format!("{user}\n")
    );
    machine.sh("podman kill --signal STOP broker");
    assert_eq!(machine.sh("podman healthcheck run broker || true"), "unhealthy\n");
    machine.sh("podman kill --signal CONT broker; podman stop --time 60 broker");
    assert_eq!(machine.sh("podman inspect --format '{{.State.ExitCode}}' broker"), "0\n");
}

#[test]
#[ignore = "soak tier"]
fn testcontainers_starts_the_image_in_java_go_and_python() {
    // Python's module and Java's old class take the tag for a release of Confluent's image.
    const IMAGE: &str = "localhost/sapwood:7.6.0";
    const ROUND_TRIP: &str = r#"address=${0#*://}
        "$BINARY" topic create logs -b "$address"
        echo returned | "$BINARY" topic produce logs -b "$address"
        "$BINARY" topic consume logs -g readers -o start -e -b "$address""#;

    let machine = with_image("Containerfile");
    machine.sh(&format!("skopeo copy oci-archive:/srv/image.tar containers-storage:{IMAGE}"));
    machine.sh("printf '[containers]\npids_limit=0\ndefault_sysctls=[]\n' > /etc/containers/containers.conf");
    machine.sh("mount -t proc proc /proc");
    machine.sh("systemd-run podman --runtime runc system service --time 0 tcp://127.0.0.1:2375");
    machine.until("curl --fail --silent http://127.0.0.1:2375/_ping");

    let artifacts =
        ["org.testcontainers:testcontainers-kafka:2.0.5", "org.slf4j:slf4j-simple:1.7.36"];
    let jars = maven("testcontainers-java", &artifacts).expect("the Java module");
    let classes = java_classes("testcontainers", "testcontainers", "Start", &jars).expect("javac");
    let python = python_packages("testcontainers-python", &["testcontainers==4.16.0"])
        .expect("the Python module");
    let go = go_program("testcontainers").expect("the Go module").display().to_string();
    for (program, containers) in [
        (vec!["python3", "tests/peers/testcontainers/start.py"], 2),
        (vec![&go], 1),
        (vec!["java", "-cp", &classes, "Start"], 4),
    ] {
        let mut command = Command::new("nsenter");
        command
            .args(["--net", "--target", machine.init()])
            .args(&program)
            .args([IMAGE, ROUND_TRIP]);
        command.current_dir(workspace()).env("PYTHONPATH", &python);
        command.env("BINARY", binary().expect("the binary"));
        // The reaper and the start-up checks would download their own images.
        command.envs([
            ("DOCKER_HOST", "tcp://127.0.0.1:2375"),
            ("TESTCONTAINERS_CONNECTION_MODE", "docker_host"),
            ("TESTCONTAINERS_HOST_OVERRIDE", "127.0.0.1"),
            ("TESTCONTAINERS_RYUK_DISABLED", "true"),
            ("TESTCONTAINERS_CHECKS_DISABLE", "true"),
        ]);
        let output =
            run_checked(program[0], &mut command, LIMIT * 3).expect("the containers serve");
        assert_eq!(output.matches("returned\n").count(), containers, "{output}");
    }
}

/// Boots a machine that has Compose, and the image in Docker.
fn with_compose() -> Machine {
    let machine = with_image("Containerfile");
    machine.copy(
        &conda::environment("compose", &["docker-compose=5"])
            .expect("Compose")
            .join("bin/docker-compose"),
        "usr/local/bin/docker-compose",
    );
    machine.sh("skopeo copy oci-archive:/srv/image.tar docker-daemon:localhost/sapwood:latest");
    machine
}

#[test]
#[ignore = "soak tier"]
fn compose_files_for_kafkas_images_work_and_keep_their_data() {
    let machine = with_compose();
    machine.copy(&workspace().join("tests/peers/compose"), "srv/compose");
    for image in ["apache", "confluent", "bitnami"] {
        let compose = format!("docker-compose --file /srv/compose/{image}.yaml");
        machine.sh(&format!("{compose} up --wait kafka; {compose} run --rm -T init"));
        machine
            .sh(&format!("sapwood topic describe logs; echo {image} | sapwood topic produce logs"));
        machine.sh(&format!("{compose} down; {compose} up --wait kafka"));
        assert_eq!(machine.sh("sapwood --quiet topic consume logs -o start -e").trim(), image);
        machine.sh(&format!("{compose} down --volumes"));
    }
}

#[test]
#[ignore = "soak tier"]
fn the_image_replaces_the_schema_registry_of_a_compose_file() {
    const REGISTRY: &str = "http://127.0.0.1:8081";

    let machine = with_compose();
    machine.copy(&workspace().join("tests/peers/compose"), "srv/compose");
    let compose = "docker-compose --file /srv/compose/confluent.yaml";
    machine.sh(&format!("{compose} up --wait schema-registry; {compose} run --rm -T init"));
    machine.sh(&format!("{compose} exec -T schema-registry sapwood server probe"));
    machine.sh(&format!("{compose} exec -T kafka cub sr-ready schema-registry 8081 30"));

    let dir = TempDir::new().expect("a directory");
    let serialize = |arguments: &[&str]| run_serializers(&machine, dir.path(), arguments);
    let jobs = workspace().join("tests/peers/serializers/jobs.json").display().to_string();
    fs::write(dir.path().join("stop"), "").expect("the writer ends after one round");
    let records = serialize(&["write", REGISTRY, &jobs, "shop"]);
    let orders: Vec<_> = json_lines(&records).iter().map(|it| it["order"].clone()).collect();
    assert_eq!(orders.len(), 6, "{records}");
    fs::write(dir.path().join("records"), records).expect("the records are written");
    machine.copy(&dir.path().join("records"), "srv/records");
    machine.sh("sapwood topic produce logs -J --file /srv/records");

    machine.sh(&format!("{compose} down; {compose} up --wait schema-registry"));
    assert_eq!(json_lines(&serialize(&["read", REGISTRY, "records"])), orders);
    assert_eq!(json_lines(&machine.sh("sapwood --quiet topic consume logs -o start -e")), orders);
}

/// Runs Confluent's serializers for Python in the machine's network, and returns their output.
fn run_serializers(machine: &Machine, dir: &Path, arguments: &[&str]) -> String {
    let worker = Serializers::Python.install().expect("the serializers").into_command();
    let mut command = Command::new("nsenter");
    command.args(["--net", "--target", machine.init()]).current_dir(dir);
    command.arg(worker.get_program()).args(worker.get_args()).args(arguments);
    command.envs(worker.get_envs().filter_map(|(name, value)| Some((name, value?))));
    run_checked("the serializers", &mut command, LIMIT).expect("the registry serves")
}

fn json_lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).expect(text)).collect()
}

#[test]
#[ignore = "soak tier"]
fn the_compose_files_serve_clients_on_the_host_and_in_containers() {
    let machine = with_compose();
    let single = "docker-compose --file /srv/packaging/compose/single.yaml";
    assert_private_and_complete(&machine, single);
    machine.sh(&format!("{single} up --wait"));
    machine.until("sapwood topic create logs");
    machine.sh("echo one | sapwood topic produce logs");
    machine.sh(&format!("{single} down; {single} up --wait"));
    assert_eq!(read_in_container(&machine, "single", "broker"), "one\n");
    machine.sh(&format!("curl --fail --silent http://127.0.0.1:9644/; {single} down --volumes"));

    let cluster = "docker-compose --file /srv/packaging/compose/cluster.yaml";
    assert_private_and_complete(&machine, cluster);
    let prometheus = Root::unpacked("prometheus", &["prometheus"]).expect("Prometheus");
    machine.copy(&prometheus.path("usr/bin/prometheus"), "srv/prometheus");
    machine.sh(&format!("echo '{DEBIAN_PROMETHEUS}' | {cluster} --file - up --wait broker-1 broker-2 broker-3 prometheus"));
    machine.until("sapwood topic create logs -p 3");
    machine.until("sapwood cluster health");
    assert!(machine.sh("sapwood topic list -o csv").contains("logs,3,3"));
    let api = "curl --fail --silent --get http://127.0.0.1:9090/api/v1";
    machine.until(&format!(
        r#"{api}/query --data-urlencode 'query=sum(up{{job="sapwood"}})' | grep '"3"]'"#
    ));
    machine.sh(&format!("{api}/rules | grep -q Sapwood"));

    machine.sh(&format!("{cluster} stop broker-1"));
    machine.sh("echo two | sapwood topic produce logs -b 127.0.0.1:9093");
    assert_eq!(read_in_container(&machine, "cluster", "broker-3"), "two\n");
}

#[test]
#[ignore = "soak tier"]
fn the_compose_file_with_a_bucket_restores_a_lost_volume() {
    let machine = with_compose();
    let tiered = "docker-compose --file /srv/packaging/compose/tiered.yaml";
    assert_private_and_complete(&machine, tiered);
    machine.copy(&SeaweedFs::program().expect("SeaweedFS"), "srv/weed");
    machine.sh(&format!("echo '{CONDA_SEAWEEDFS}' > /srv/store.json"));
    let tiered = format!("{tiered} --file /srv/store.json");
    machine.sh(&format!("{tiered} up --wait"));
    machine.until("sapwood topic create logs -p 1");
    let restore = format!("{tiered} run --rm -T broker server restore");
    machine.until(&format!("{restore} --dry-run | grep '1 topic, 1 partition'"));
    machine.sh(&format!("{tiered} rm --stop --force broker; docker volume rm sapwood-tiered_data"));
    machine.sh(&format!("{restore}; {tiered} up --wait"));
    machine.until("sapwood topic describe logs");
}

fn read_in_container(machine: &Machine, project: &str, broker: &str) -> String {
    let run = format!("docker run --rm --network sapwood-{project}_default localhost/sapwood");
    machine.until(&format!("{run} --quiet topic consume logs -o start -e -b {broker}:19092"))
}

/// Checks that a Compose file publishes ports on the loopback address only, and mounts only files
/// that exist.
fn assert_private_and_complete(machine: &Machine, compose: &str) {
    let model: Value =
        serde_json::from_str(&machine.sh(&format!("{compose} config --format json")))
            .expect("JSON");
    for (name, service) in model["services"].as_object().expect("services") {
        let list = |key: &str| service[key].as_array().expect("a list").iter();
        assert!(list("ports").all(|port| port["host_ip"] == "127.0.0.1"), "{name}");
        for mount in list("volumes").filter(|mount| mount["type"] == "bind") {
            machine.sh(&format!("test -f {}", mount["source"]));
        }
    }
}
