//! The Helm chart without running brokers: its values, the configurations and objects that it
//! renders, and the placement of its pods.

use std::fs;
use std::process::Command;
use std::time::Duration;

use sapwood_tests::authority::Authority;
use sapwood_tests::peers::{Kubernetes, custom_resource_definitions, helm};
use sapwood_tests::process::{run, run_checked, sapwood_command, workspace};

const LIMIT: Duration = Duration::from_secs(120);

/// Runs a Helm command on the chart, and returns whether it succeeded, and its output.
fn helm_with(command: &str, values: &str) -> (bool, String) {
    let mut helm = Command::new(helm().expect("Helm"));
    helm.args(command.split(' ')).arg(workspace().join("packaging/helm/sapwood"));
    let (status, output) = run("helm", helm.args(["--set", values]), LIMIT).expect("Helm runs");
    (status.success(), output)
}

/// Returns a file of the rendered Secret.
fn file_in(rendered: &str, name: &str) -> String {
    let (_, rest) = rendered.split_once(&format!("  {name}: |\n")).expect(name);
    rest.lines().map_while(|line| line.strip_prefix("    ")).flat_map(|line| [line, "\n"]).collect()
}

#[test]
fn the_chart_renders_valid_configurations() {
    let dir = tempfile::tempdir().expect("a directory");
    let authority = Authority::new("authority").expect("an authority");
    let both = authority.sign("sapwood.default", &["*.sapwood-brokers.default.svc.cluster.local"]);
    let both = fs::read_to_string(both.expect("a certificate")).expect("a file");
    let (key, certificate) = both.split_at(both.find("-----BEGIN CERT").expect("a certificate"));
    fs::write(dir.path().join("tls.key"), key).expect("a file");
    fs::write(dir.path().join("tls.crt"), certificate).expect("a file");
    fs::copy(authority.certificate(), dir.path().join("ca.crt")).expect("a file");
    let sapwood = |arguments: &str| {
        let mut command = sapwood_command().expect("the binary");
        command.current_dir(&dir).args(arguments.split(' '));
        run_checked("sapwood", &mut command, LIMIT).expect(arguments)
    };
    // Without a guard, Helm does not spend time on generating keys.
    let quick = "guard.enabled=false,external.allowUnauthenticated=true";
    let secured = format!(
        "{quick},security.enabled=true,security.tls.issuerRef.name=ours,external.domain=example.org"
    );
    for values in [
        r"config.log\.retention\.ms=86400000000".to_owned(),
        "replicas=1,controllers=1".to_owned(),
        format!("{quick},schemaRegistry.enabled=true"),
        format!("{secured},schemaRegistry.enabled=true"),
        format!(
            "{quick},objectStore.url=s3://a/b,objectStore.endpoint=http://c,objectStore.region=d"
        ),
        format!("{quick},replicas=7,controllers=5,external.type=NodePort,antiAffinity=required"),
        format!("{quick},external.type=LoadBalancer,rackLabel="),
        format!("{secured},external.type=TLSRoute,external.parentRefs[0].name=gateway"),
        format!(
            "{secured},monitoring.podMonitor=true,monitoring.prometheusRule=true,monitoring.dashboard=true"
        ),
    ] {
        let (is_ok, output) = helm_with("lint --strict", &values);
        assert!(is_ok, "{values}\n{output}");
        let (is_ok, rendered) = helm_with("template sapwood --namespace default", &values);
        assert!(is_ok, "{values}\n{rendered}");
        for (name, pod) in [("controller.properties", 0), ("broker.properties", 6)] {
            // These replacements stand for the pod's volumes and for the API server.
            let template = file_in(&rendered, name)
                .replace("/etc/sapwood/tls", ".")
                .replace("/var/lib/sapwood", &dir.path().to_string_lossy())
                .replace("%{node-port}", "30000")
                .replace("%{node-address}", "192.0.2.1")
                .replace("%{load-balancer}", "192.0.2.1");
            let has_racks = !values.ends_with("rackLabel=");
            assert_eq!(template.contains("RackAwareReplicaSelector"), has_racks, "{values}");
            fs::write(dir.path().join(name), template).expect("a file");
            sapwood(&format!(
                "kubernetes prepare --pod sapwood-{pod} --node node --controllers 1 --templates . --output server.properties"
            ));
            sapwood("server check-config server.properties");
        }
    }
}

#[test]
fn nested_settings_become_keys_with_dots_and_keep_their_digits() {
    // Helm reads the numbers of JSON and of a file of values as floats.
    let command = r#"template sapwood --set-json config.log.retention={"bytes":1000000}"#;
    let values = "guard.enabled=false,config.log.retention.hours=72,config.min.insync.replicas=1,\
                  topics[0].name=logs,topics[0].config.retention.ms=86400000";
    let (is_ok, rendered) = helm_with(command, values);
    assert!(is_ok && rendered.contains(" retention.ms: 86400000\n"), "{rendered}");
    let file = file_in(&rendered, "broker.properties");
    for line in ["log.retention.hours=72", "log.retention.bytes=1000000", "min.insync.replicas=1"] {
        assert!(file.lines().any(|one| one == line), "{line} is not in {file}");
    }
}

#[test]
fn a_single_controller_is_told_how_many_replicas_to_wait_for() {
    let (is_ok, rendered) =
        helm_with("template sapwood", "guard.enabled=false,replicas=5,controllers=1");
    assert!(is_ok, "{rendered}");
    let file = file_in(&rendered, "controller.properties");
    assert!(file.lines().any(|line| line == "default.replication.factor=3"), "{file}");
}

#[test]
fn the_chart_explains_values_that_cannot_work() {
    for (values, reason) in [
        ("replicas=2", "replicas=2 is below controllers=3"),
        ("controllers=2", "controllers"),
        ("replica=4", "replica"),
        ("enabled=false", "condition: sapwood.enabled"),
        ("image.digest=latest", "digest"),
        ("fullnameOverride=a.b", "invalid name \"a.b\""),
        ("external.type=NodePort", "open to everyone"),
        ("external.type=LoadBalancer,security.enabled=true", "needs external.domain"),
        ("external.nodePort=30000", "needs external.type=NodePort"),
        ("security.tls.secretName=ours", "no effect without security.enabled"),
        ("security.enabled=true,apply.prune=true", "would delete all users"),
        (r"config.node\.id=7", "the chart sets config.node.id itself"),
        ("config.node.id=7", "the chart sets config.node.id itself"),
        (r"config.num.partitions=1,config.num\.partitions=2", "num.partitions is set twice"),
        (r"config.password\.encoder\.secret=x", "security.encoderSecret"),
        ("objectStore.url=bucket", "objectStore"),
        ("objectStore.url=s3://a,config.remote.store.url=s3://b", "are both set"),
        ("restore.backup=latest", "backup"),
        ("restore.backup=backups/a/1_consistent", "needs objectStore.url"),
    ] {
        let (is_ok, output) =
            helm_with("template sapwood", &format!("guard.enabled=false,{values}"));
        assert!(!is_ok && output.contains(reason), "{values}\n{output}");
    }
}

#[test]
fn the_brokers_get_a_generated_encoder_secret_unless_the_values_name_one() {
    for (value, name) in [("", "sapwood-encoder"), ("ours", "ours")] {
        let values = format!("guard.enabled=false,security.encoderSecret={value}");
        let (_, output) = helm_with("template sapwood", &values);
        assert!(output.contains(&format!("{{name: \"{name}\", key: secret}}")), "{output}");
        assert_eq!(output.contains("  name: sapwood-encoder\n"), value.is_empty(), "{output}");
    }
}

#[test]
fn a_restore_has_the_credentials_of_the_brokers_and_scaling_restarts_no_pod() {
    let key = format!("backups/old/{:020}_{:032}_1_consistent", 1, 1);
    let render = |replicas: u8| {
        let values = format!(
            "guard.enabled=false,replicas={replicas},objectStore.url=s3://a/b,objectStore.credentialsSecret=keys,\
             serviceAccount.annotations.role=ours,restore.backup={key},restore.acceptLoss=true"
        );
        let (is_ok, rendered) = helm_with("template sapwood", &values);
        assert!(is_ok, "{rendered}");
        rendered
    };
    let pods = |rendered: &str| {
        let (_, rest) = rendered.split_once("  podManagementPolicy").expect("a StatefulSet");
        rest.split_once("  volumeClaimTemplates").expect("its end").0.to_owned()
    };
    let three = render(3);
    let five = render(5);
    assert_eq!(pods(&three), pods(&five));
    assert!(five.contains("  brokers: \"0,1,2,3,4\"\n"), "{five}");
    assert_eq!(three.matches("\n    role: ours\n").count(), 1, "{three}");
    let pod = pods(&three);
    assert_eq!(pod.matches(r#"envFrom: [{secretRef: {name: "keys"}}]"#).count(), 2, "{pod}");

    // The binary accepts the arguments, and gets as far as the configuration, which only a pod has.
    let (_, rest) = pod.split_once("- name: restore\n          args:\n").expect("the container");
    let arguments = rest.lines().map_while(|line| line.trim().strip_prefix("- "));
    let mut command = sapwood_command().expect("the binary");
    command.args(arguments.map(|word| word.replace("$(BROKERS)", "0,1,2")));
    let (_, output) = run("sapwood", &mut command, LIMIT).expect("it runs");
    assert!(output.contains("the configuration of the node is invalid"), "{output}");
}

#[test]
fn the_chart_keeps_passwords_in_secrets_and_other_pods_from_the_ports() {
    let values = r"guard.enabled=false,config.delegation\.token\.secret\.key=hunter2";
    let (_, output) = helm_with("template sapwood", values);
    let of_kind = |kind: &str| {
        let objects =
            output.split("\n---\n").filter(|it| it.contains(&format!("\nkind: {kind}\n")));
        Vec::from_iter(objects).concat()
    };
    assert_eq!(of_kind("Secret").matches("hunter2").count(), output.matches("hunter2").count());
    let own_namespace = "- ports: [{port: 9092}]\n      from: [{\"podSelector\":{}}]";
    assert!(of_kind("NetworkPolicy").contains(own_namespace), "{output}");
}

#[test]
fn the_schema_registry_gets_its_port_only_if_it_is_enabled() {
    let render = |values: &str| {
        let (is_ok, rendered) =
            helm_with("template sapwood", &format!("guard.enabled=false,{values}"));
        assert!(is_ok, "{rendered}");
        rendered
    };
    let without = render("replicas=3");
    assert!(!without.contains(": 8081}") && !without.contains("schema.registry"), "{without}");
    let secured = "security.enabled=true,security.tls.issuerRef.name=ours";
    for (values, scheme) in [("security.enabled=false", ""), (secured, "https://")] {
        let rendered = render(&format!("schemaRegistry.enabled=true,{values}"));
        let keys =
            format!("schema.registry.enable=true\nschema.registry.listener={scheme}0.0.0.0:8081\n");
        for name in ["controller.properties", "broker.properties"] {
            assert!(file_in(&rendered, name).contains(&keys), "{name} in {rendered}");
        }
        for port in [
            "{name: registry, containerPort: 8081}",
            "{name: registry, port: 8081}",
            "ports: [{port: 9092}, {port: 8081}]",
        ] {
            assert!(rendered.contains(port), "{port} in {rendered}");
        }
    }
}

#[test]
fn the_release_workflow_attests_every_file() {
    let workflow =
        fs::read_to_string(workspace().join(".github/workflows/release.yml")).expect("the file");
    assert!(
        workflow.contains("attest-build-provenance")
            && workflow.contains("subject-checksums: SHA256SUMS")
    );
}

/// Renders a chart that has ours as a dependency, with a condition.
fn as_subchart(values: &str) -> String {
    let dir = tempfile::tempdir().expect("a directory");
    let parent = "{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [{name: sapwood, version: '*', condition: sapwood.enabled}]}";
    fs::write(dir.path().join("Chart.yaml"), parent).expect("a file");
    fs::create_dir(dir.path().join("charts")).expect("a directory");
    let ours = workspace().join("packaging/helm/sapwood");
    std::os::unix::fs::symlink(ours, dir.path().join("charts/sapwood")).expect("a link");
    let mut helm = Command::new(helm().expect("Helm"));
    helm.args(["template", "shop", "--set", values]).arg(dir.path());
    run_checked("helm", &mut helm, LIMIT).expect(values)
}

#[test]
fn the_chart_works_as_a_subchart_with_global_values() {
    assert!(!as_subchart("sapwood.enabled=false").contains("kind:"));
    let digest = format!("sha256:{}", "a".repeat(64));
    let rendered = as_subchart(&format!(
        "sapwood.enabled=true,sapwood.guard.enabled=false,sapwood.nameOverride=kafka,sapwood.image.digest={digest},\
         sapwood.image.repository=old.example:5000/team/sapwood,sapwood.image.tag=7,sapwood.image.pullSecrets[0].name=own,\
         global.imageRegistry=new.example,global.imagePullSecrets[0]=shared,global.storageClass=fast,global.other=1"
    ));
    let image = format!("image: \"new.example/team/sapwood:7@{digest}\"");
    assert_eq!(rendered.matches(&image).count(), rendered.matches(" image: ").count());
    for part in [
        image.as_str(),
        r#"imagePullSecrets: [{"name":"shared"},{"name":"own"}]"#,
        "storageClassName: \"fast\"",
        "  name: shop-kafka\n",
        r#""app.kubernetes.io/name":"kafka""#,
    ] {
        assert!(rendered.contains(part), "{part} in {rendered}");
    }
}

#[test]
fn common_labels_and_annotations_reach_all_objects_and_no_selector() {
    let values = "commonLabels.team=a,commonAnnotations.owner=b,monitoring.labels.team=a,external.annotations.owner=b,\
                  security.enabled=true,external.type=LoadBalancer,external.domain=example.org,\
                  monitoring.podMonitor=true,monitoring.prometheusRule=true,monitoring.dashboard=true";
    let (is_ok, rendered) = helm_with("template sapwood", values);
    assert!(is_ok, "{rendered}");
    for object in rendered.split("\n---\n").filter(|object| object.contains("\nkind: ")) {
        for line in ["\n    team: a\n", "\n    owner: b\n", "\n    helm.sh/chart: sapwood-"] {
            assert_eq!(format!("{object}\n").matches(line).count(), 1, "{line} in {object}");
        }
        // Kubernetes cannot change a selector, so only the labels of the pods may have them.
        let pods = object.matches(" template:\n");
        let inline = object.matches(r#""team":"a""#);
        assert_eq!(pods.count(), inline.count(), "{object}");
    }
}

#[test]
fn the_alerts_of_the_chart_link_to_the_runbooks() {
    for (value, url) in [("", "http://localhost:9644/runbooks"), ("https://a/$b", "https://a/$b")] {
        let values = "guard.enabled=false,monitoring.prometheusRule=true,monitoring.runbookUrl";
        let (_, output) = helm_with("template sapwood", &format!("{values}={value}"));
        assert!(output.contains(&format!("runbook_url: \"{url}#sapwooddown\"\n")), "{output}");
    }
}

#[test]
fn the_chart_has_the_version_of_the_binary() {
    let chart = fs::read_to_string(workspace().join("packaging/helm/sapwood/Chart.yaml"));
    let version = env!("CARGO_PKG_VERSION");
    assert!(
        chart.expect("the chart").contains(&format!("version: {version}\nappVersion: {version}\n"))
    );
}

#[test]
#[ignore = "slow: it runs Kubernetes, and needs root"]
fn the_custom_resources_of_the_chart_match_their_schemas() {
    let node = Kubernetes::start().expect("Kubernetes");
    let dir = custom_resource_definitions().expect("the definitions");
    let values = "--set security.enabled=true,security.tls.issuerRef.name=ours,guard.enabled=false \
                  --set external.type=TLSRoute,external.domain=example.org,external.parentRefs[0].name=gateway \
                  --set monitoring.podMonitor=true,monitoring.prometheusRule=true,monitoring.dashboard=true";
    for (route, version) in [("route", "v1"), ("alpha-route", "v1alpha2")] {
        let files =
            format!("--filename={}/{{certificate,monitor,rule,{route}}}.yaml", dir.display());
        node.shell(&format!("kubectl create {files}"));
        node.eventually("kubectl get certificates,podmonitors,prometheusrules,tlsroutes");
        let created = node.shell(&format!(
            "helm template sapwood $CHART --dry-run=server {values} > objects.yaml
             grep -x 'apiVersion: gateway.networking.k8s.io/{version}' objects.yaml
             kubectl create --dry-run=server --validate=strict --filename objects.yaml"
        ));
        for kind in ["certificate.", "podmonitor.", "prometheusrule.", "tlsroute."] {
            assert!(created.contains(kind), "{kind} in {created}");
        }
        node.shell(&format!("kubectl delete {files}; rm -r .kube/cache"));
    }
}

#[test]
#[ignore = "slow: it runs Kubernetes, and needs root"]
fn the_scheduler_spreads_the_brokers_over_nodes_and_zones() {
    let node = Kubernetes::start().expect("Kubernetes");
    // The nodes have no kubelet. Zone a has the most nodes, and the only node of zone d keeps its
    // taint.
    node.shell(
        r#"for name in a1 a2 a3 a4 b1 b2 c1 c2 d1; do
               echo "{apiVersion: v1, kind: Node, status: {allocatable: {cpu: 8, memory: 32Gi, pods: 99}}, metadata: {name: $name,
                   labels: {pool: kafka, kubernetes.io/hostname: $name, topology.kubernetes.io/zone: ${name:0:1}}}}" |
                   sed '1i ---'
           done | kubectl create --filename -
           kubectl taint node a1 a2 a3 a4 b1 b2 c1 c2 node.kubernetes.io/not-ready-"#,
    );
    let nodes = "kubectl get pods --selector app.kubernetes.io/component=broker \
                 -o jsonpath='{range .items[?(@.spec.nodeName)]}{.spec.nodeName}{\"\\n\"}{end}'";
    for (values, zones) in
        [("replicas=3", "abc"), ("replicas=6,antiAffinity=required,zoneSpread=required", "aabbcc")]
    {
        node.shell(&format!(
            "helm install sapwood $CHART --no-hooks --set guard.enabled=false,nodeSelector.pool=kafka,{values}"
        ));
        node.eventually(&format!("test $({nodes} | wc -l) = {}", zones.len()));
        let placed = node.shell(&format!("{nodes} | sort -u | cut -c1 | tr -d '\\n'"));
        assert_eq!(placed, zones, "{values}");
        node.shell("helm uninstall sapwood --wait; kubectl delete pods --all --force");
    }
}
