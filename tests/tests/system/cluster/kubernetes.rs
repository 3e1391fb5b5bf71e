//! The Helm chart in a real Kubernetes cluster, with real pods.

use std::cell::Cell;

use sapwood_tests::authority::Authority;
use sapwood_tests::peers::Kubernetes;

const UPGRADE: &str = "helm upgrade --install sapwood $CHART --values $CHART/../../../tests/peers/kubernetes/secured.yaml";
const UNSAFE: &str = "cannot be stopped safely";
const BROKERS: &str = "--selector app.kubernetes.io/component=broker";

/// A secured cluster of three brokers.
struct Release {
    kubernetes: Kubernetes,
    authority: Authority,
    /// The topic `orders` has the numbers from 1 to this one.
    written: Cell<u32>,
}

#[test]
#[ignore = "slow: it runs Kubernetes, and needs root"]
fn a_secured_cluster_on_kubernetes_keeps_its_records_through_every_operation() {
    let kubernetes = Kubernetes::start().expect("Kubernetes");
    let authority = Authority::new("authority").expect("an authority");
    let release = Release { kubernetes, authority, written: Cell::new(0) };
    let steps = [
        install,
        stop_while_a_replica_is_out_of_sync,
        evict_two_at_once,
        scale_up_and_down,
        replace_the_secrets,
        replace_a_volume,
        bypass_helm,
    ];
    for step in steps {
        step(&release, &release.kubernetes);
        release.write_and_read_everything();
    }
    release.kubernetes.shell("helm uninstall sapwood");
    release.kubernetes.eventually(&format!("test -z \"$(kubectl get pods {BROKERS} -o name)\""));
}

fn install(release: &Release, node: &Kubernetes) {
    release.issue_certificate("first.example");
    node.shell("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted");
    node.shell("kubectl create secret generic ada --from-literal password=first");
    node.shell(&format!("{UPGRADE} --wait && helm test sapwood"));
    node.shell(&format!("{} | grep -c north | grep -x 3", sapwood("cluster brokers")));
    node.shell(&format!("{} | grep retention.ms", sapwood("topic describe orders")));
    node.shell(&format!("{} | grep ada", sapwood("quota list")));
    node.refuses(&as_ada("topic create other"), "AUTHORIZATION_FAILED");
}

fn stop_while_a_replica_is_out_of_sync(_: &Release, node: &Kubernetes) {
    // Broker 0 cannot replicate, but it still reaches the controllers. It stays ready, so the
    // PodDisruptionBudget allows an eviction.
    node.shell(
        "nft add table ip cut; nft 'add chain ip cut forward { type filter hook forward priority -1; }'
         nft add rule ip cut forward ip saddr $(kubectl get pod sapwood-0 -o jsonpath={.status.podIP}) tcp dport 9091 drop",
    );
    // A follower stays in sync until it misses a record.
    node.shell(&sapwood("topic create busy --partitions 3 -c min.acks=1"));
    node.shell(&format!(
        "seq 30 | sed 's/.*/&:&/' | {}",
        sapwood("topic produce busy -k : --acks 1")
    ));
    node.eventually(&format!("{} | grep 'acks=all.* no '", sapwood("cluster health --can-stop 1")));
    node.eventually(&format!("{} | grep 'acks=all.* no '", sapwood("cluster health --can-stop 2")));
    node.shell("kubectl get pdb sapwood -o jsonpath={.status.disruptionsAllowed} | grep -x 1");
    node.refuses(&evict("sapwood-1"), &format!("broker 1 {UNSAFE}"));
    node.refuses(&evict("sapwood-1"), "TooManyRequests");
    let before = pod_ids(node);
    node.shell(&format!("{UPGRADE} --no-hooks --set config.num\\\\.partitions=2"));
    node.eventually(&format!("kubectl get events | grep 'broker 2 {UNSAFE}'"));
    assert_eq!(pod_ids(node), before);

    node.shell("nft delete table ip cut; kubectl rollout status statefulset sapwood");
    assert!(pod_ids(node).iter().all(|id| !before.contains(id)));
    // This upgrade waits for its own rolling update.
    node.shell(UPGRADE);
    wait_until_healthy(node);
}

fn evict_two_at_once(_: &Release, node: &Kubernetes) {
    let guard = "$(kubectl get service sapwood-guard -o jsonpath={.spec.clusterIP}):443";
    node.shell(&format!(
        r"printf 'POST / HTTP/1.0\r\n\r\n' | openssl s_client -quiet -connect {guard} | grep 404"
    ));
    node.shell("kubectl delete pdb sapwood");
    let both = node.shell(&format!("({}) & ({}) & wait", evict("sapwood-1"), evict("sapwood-2")));
    let count = |text| both.matches(text).count();
    assert_eq!((count("\"Success\""), count("TooManyRequests")), (1, 1), "{both}");
    wait_until_healthy(node);
}

fn scale_up_and_down(release: &Release, node: &Kubernetes) {
    let before = pod_ids(node);
    // The second iteration finds the volume that the first one has left, and removes two brokers at
    // once.
    for replicas in [4, 5] {
        node.shell(&format!("{UPGRADE} --set replicas={replicas}"));
        for id in 3..replicas {
            node.shell(&format!(
                "{} | grep orders-",
                sapwood(&format!("cluster drain {id} --dry-run"))
            ));
        }
        release.write_and_read_everything();

        node.shell(&sapwood("topic create wide --replicas 4"));
        node.refuses(UPGRADE, "no other live broker can take a replica of wide-0");
        let brokers = node.shell(&sapwood("cluster brokers -o json"));
        assert_eq!(brokers.matches(r#""cordoned": false"#).count(), replicas, "{brokers}");
        assert_eq!(pod_ids(node).len(), replicas);
        node.shell(&sapwood("topic delete wide --yes"));

        node.shell(UPGRADE);
        node.shell(&format!("{} | grep -c north | grep -x 3", sapwood("cluster brokers")));
        node.shell(&sapwood("cluster health"));
    }
    node.refuses(
        &format!("{UPGRADE} --set replicas=5,controllers=5"),
        "installed with controllers=3",
    );
    assert_eq!(pod_ids(node), before);
}

fn replace_the_secrets(release: &Release, node: &Kubernetes) {
    let before = pod_ids(node);
    release.issue_certificate("second.example");
    for pod in 0..3 {
        node.eventually(&format!(
            "openssl s_client -connect $(kubectl get pod sapwood-{pod} -o jsonpath={{.status.podIP}}):9092 < /dev/null |
             openssl x509 -noout -text | grep second.example"
        ));
    }
    node.shell(
        "kubectl create secret generic ada --from-literal password=second --dry-run=client -o yaml | kubectl replace -f -
         kubectl create job now --from cronjob/sapwood-apply",
    );
    node.eventually(&as_ada("topic list"));
    assert_eq!(pod_ids(node), before);
}

fn replace_a_volume(_: &Release, node: &Kubernetes) {
    node.shell("kubectl delete pvc data-sapwood-1 --wait=false && kubectl delete pod sapwood-1");
    wait_until_healthy(node);
}

fn bypass_helm(_: &Release, node: &Kubernetes) {
    node.shell("kubectl scale statefulset sapwood --replicas 2");
    node.eventually("kubectl get events | grep 'it would be removed while it has partitions'");
    node.shell("kubectl scale statefulset sapwood --replicas 3");

    node.shell("kubectl scale deployment sapwood-guard --replicas 0");
    node.eventually(
        "test -z \"$(kubectl get pods --selector app.kubernetes.io/component=guard -o name)\"",
    );
    node.refuses(&evict("sapwood-1"), "failed calling webhook");
    node.shell("kubectl delete pod sapwood-1");
    wait_until_healthy(node);
}

#[test]
#[ignore = "slow: it runs Kubernetes, and needs root"]
fn brokers_on_kubernetes_advertise_their_external_addresses() {
    let node = Kubernetes::start().expect("Kubernetes");
    let install = "helm upgrade --install sapwood $CHART --set image.repository=sapwood.test/sapwood,image.tag=test \
                   --set resources.requests.cpu=10m,external.allowUnauthenticated=true";
    // The test acts as the cloud, and kube-proxy forwards the address.
    node.shell(&format!(
        "{install} --no-hooks --set replicas=1,controllers=1,external.type=LoadBalancer"
    ));
    node.shell(
        r#"kubectl patch service sapwood-0 --subresource status -p '{"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.7"}]}}}'"#,
    );
    node.eventually("sapwood -b 192.0.2.7:9094 --timeout 2s topic create logs");
    node.shell("echo kept | sapwood -b 192.0.2.7:9094 topic produce logs");
    // A single broker can never stop safely, but it must not block the maintenance of its node.
    node.eventually(&evict("sapwood-0"));

    node.shell(&format!("{install} --set replicas=1,controllers=1,external.type=NodePort"));
    let bootstrap =
        "10.88.0.1:$(kubectl get service sapwood-external -o jsonpath={.spec.ports[0].nodePort})";
    node.eventually(&format!(
        "sapwood -b {bootstrap} --timeout 2s topic consume logs -o start -e | grep kept"
    ));

    // The chart's own authority, password and encoder secret outlast an upgrade.
    let secured =
        format!("{install} --namespace other --create-namespace --set security.enabled=true");
    let secrets = "kubectl --namespace other get secret sapwood-{admin,encoder,tls,guard} -o jsonpath={..data}";
    let first = node.shell(&format!("{secured} > /dev/null 2>&1; {secrets}"));
    node.shell(&format!("{secured} && helm test sapwood --namespace other"));
    assert_eq!(node.shell(secrets), first);

    // A pod that cannot start may be evicted although another broker is needed.
    node.shell("kubectl --namespace other set image pod/sapwood-2 broker=sapwood.test/missing");
    node.eventually(&format!(
        "{} 2>&1 | grep '{UNSAFE}'",
        evict_in("other", "sapwood-0", "?dryRun=All")
    ));
    node.eventually(&evict_in("other", "sapwood-2", ""));
}

#[test]
#[ignore = "slow: it runs Kubernetes, and needs root"]
fn helm_explains_mistakes_and_a_new_installation_keeps_the_credentials() {
    let node = Kubernetes::start().expect("Kubernetes");
    let example = |first: &str| {
        format!(
            "sed -n '/^{first}/,/^```/p' $CHART/../../../docs/operating/kubernetes.md | sed '$d'"
        )
    };
    node.shell("kubectl config set-context --current --namespace kafka");
    node.shell(&format!("{} > values.yaml", example("security: ")));
    let install = "helm upgrade --install sapwood $CHART --namespace kafka --create-namespace --values values.yaml \
                   --set image.repository=sapwood.test/sapwood,image.tag=test,resources.requests.cpu=10m \
                   --set external.type=NodePort,external.domain=outside.test,external.nodePort=30000";
    node.refuses(install, "secret/ada/password");
    node.shell(&format!(
        "kubectl create secret generic ada --from-literal password=hers; {install}"
    ));
    node.shell(&format!(
        "{} | sed 's,image: .*,image: sapwood.test/sapwood:test,' | kubectl create --filename -",
        example("apiVersion: v1")
    ));
    node.shell(&format!("echo hello | {}", sapwood("topic produce orders")));
    node.eventually("kubectl logs billing | grep hello");

    let invalid = format!(r"{install} --set 'config.log\.retention\.hours=abc'");
    let before = pod_ids(&node);
    node.refuses(&invalid, "log.retention.hours=abc");
    assert_eq!(pod_ids(&node), before);
    node.refuses(&format!("{invalid},hooks.preUpgrade=false"), "cannot start with these values");
    node.shell(install);
    wait_until_healthy(&node);

    node.shell(
        r"kubectl get secret sapwood-tls -o 'jsonpath={.data.ca\.crt}' | base64 --decode > trusted.crt
          kubectl get secret sapwood-admin -o jsonpath={.data.password} | base64 --decode > password
          helm uninstall sapwood",
    );
    node.eventually(&format!("test -z \"$(kubectl get pods {BROKERS} -o name)\""));
    node.shell(install);
    node.shell(&format!("{} | grep hello", as_ada("topic consume orders -o start -e")));
    node.shell("kubectl get service sapwood-2 | grep 9094:30003");
    node.shell(
        "curl --fail --cacert trusted.crt --user admin:$(cat password) https://localhost:9644/ \
         --connect-to ::$(kubectl get service sapwood -o jsonpath={.spec.clusterIP}):",
    );
}

impl Release {
    /// Stores a new certificate, which also names `extra_host`, as cert-manager would.
    fn issue_certificate(&self, extra_host: &str) {
        let hosts = [
            "*.sapwood-brokers.default.svc.cluster.local",
            "sapwood",
            "*.outside.test",
            extra_host,
        ];
        let both = self.authority.sign("brokers", &hosts).expect("a certificate");
        let both = both.display();
        let authority = self.authority.certificate();
        self.kubernetes.shell(&format!(
            "openssl pkey -in {both} -out tls.key; openssl x509 -in {both} -out tls.crt
             kubectl create secret generic certificate --from-file tls.key --from-file tls.crt --from-file ca.crt={} \
                 --dry-run=client -o yaml | kubectl apply -f -",
            authority.display()
        ));
    }

    fn write_and_read_everything(&self) {
        let first = self.written.get() + 1;
        let last = self.written.get() + 200;
        self.written.set(last);
        let produce = as_ada("topic produce orders -k :");
        let consume = as_ada("topic consume orders -o start -e -f '%v\\n'");
        self.kubernetes.shell(&format!("seq {first} {last} | sed 's/.*/&:&/' | {produce}"));
        self.kubernetes.shell(&format!("diff <(seq {last}) <({consume} < /dev/null | sort -n)"));
    }
}

/// Returns a command that runs as a super user.
fn sapwood(arguments: &str) -> String {
    format!("kubectl exec -i sapwood-2 -- sapwood {arguments}")
}

/// Returns a command that runs as the user `ada`, through the external addresses.
fn as_ada(arguments: &str) -> String {
    format!(
        "kubectl exec -i sapwood-0 -- sapwood {arguments} -X security.protocol=SASL_SSL -X ssl.ca.location=/etc/sapwood/tls/ca.crt \
         -b sapwood.outside.test:$(kubectl get service sapwood-external -o jsonpath={{.spec.ports[0].nodePort}}) \
         -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=ada \
         -X sasl.password=$(kubectl get secret ada -o jsonpath={{.data.password}} | base64 --decode)"
    )
}

fn evict(pod: &str) -> String {
    evict_in("default", pod, "")
}

fn evict_in(namespace: &str, pod: &str, query: &str) -> String {
    format!(
        r#"echo '{{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {{"name": "{pod}"}}}}' |
           kubectl create --raw '/api/v1/namespaces/{namespace}/pods/{pod}/eviction{query}' -f -"#
    )
}

fn pod_ids(node: &Kubernetes) -> Vec<String> {
    let ids =
        node.shell(&format!("kubectl get pods {BROKERS} -o jsonpath={{.items[*].metadata.uid}}"));
    ids.split(' ').map(str::to_owned).collect()
}

fn wait_until_healthy(node: &Kubernetes) {
    node.eventually(&format!(
        "kubectl get pods {BROKERS} | grep -c '1/1 *Running' | grep -x 3; {}",
        sapwood("cluster health")
    ));
}
