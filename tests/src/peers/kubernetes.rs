//! Helm, and a Kubernetes cluster of one node that runs real pods in namespaces of its own
//! (`tests/peers/kubernetes/`).

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};

use super::debian::Root;
use super::{conda, install};
use crate::process::lab::NamespaceInit;
use crate::process::{Child, binary, run, run_checked, wait, workspace};

const LIMIT: Duration = Duration::from_secs(400);

const CONDA_PACKAGES: &[&str] =
    &["kubernetes-server=1.34", "kubernetes-client=1.34", "etcd", "coredns"];
const DEBIAN_PACKAGES: &str = "containerd runc containernetworking-plugins nftables libnftables1 libnftnl11 libmnl0 libjansson4 \
                               libxtables12 libedit2";

/// The Go module and the file of each custom resource definition, by the name that the tests use
/// for it.
const DEFINITIONS: [(&str, &str, &str); 5] = [
    ("certificate", CERT_MANAGER, "deploy/crds/cert-manager.io_certificates.yaml"),
    (
        "monitor",
        PROMETHEUS,
        "example/prometheus-operator-crd/monitoring.coreos.com_podmonitors.yaml",
    ),
    (
        "rule",
        PROMETHEUS,
        "example/prometheus-operator-crd/monitoring.coreos.com_prometheusrules.yaml",
    ),
    (
        "route",
        "sigs.k8s.io/gateway-api@v1.5.1",
        "config/crd/standard/gateway.networking.k8s.io_tlsroutes.yaml",
    ),
    (
        "alpha-route",
        "sigs.k8s.io/gateway-api@v1.4.0",
        "config/crd/experimental/gateway.networking.k8s.io_tlsroutes.yaml",
    ),
];
const CERT_MANAGER: &str = "github.com/cert-manager/cert-manager@v1.19.1";
const PROMETHEUS: &str = "github.com/prometheus-operator/prometheus-operator@v0.86.1";

/// Returns a directory with the definitions of the custom resources that the chart creates, as
/// `NAME.yaml`.
pub fn custom_resource_definitions() -> Result<PathBuf> {
    install::once("custom-resources", &format!("{DEFINITIONS:?}"), |dir| {
        let cache = dir.join("modules");
        for (name, module, file) in DEFINITIONS {
            let mut go = Command::new("go");
            go.current_dir(dir).env("GOTOOLCHAIN", "local").env("GOMODCACHE", &cache);
            run_checked(
                "go mod download",
                go.args(["mod", "download", "-modcacherw", module]),
                LIMIT,
            )?;
            fs::copy(cache.join(module).join(file), dir.join(format!("{name}.yaml")))?;
        }
        Ok(fs::remove_dir_all(cache)?)
    })
}

/// Returns the path of `helm`.
pub fn helm() -> Result<PathBuf> {
    Ok(conda::environment("helm", &["kubernetes-helm=4"])?.join("bin/helm"))
}

/// A running cluster. Its node has the address 10.88.0.1, the zone `north`, and the image
/// `sapwood.test/sapwood:test`.
#[derive(Debug)]
pub struct Kubernetes {
    _script: Child,
    /// The directories with `kubectl`, `helm`, `nft` and `sapwood`, followed by those of the
    /// system.
    path: String,
    namespace_init: NamespaceInit,
}

impl Kubernetes {
    /// Starts a cluster.
    pub fn start() -> Result<Self> {
        run_checked("unshare", Command::new("unshare").args(["--net", "--mount", "true"]), LIMIT)
            .context("this test needs root and namespaces")?;
        let conda = conda::environment("kubernetes", CONDA_PACKAGES)?;
        let packages: Vec<&str> = DEBIAN_PACKAGES.split_whitespace().collect();
        let debian = Root::unpacked("containerd", &packages)?.path("");
        let helm = helm()?;
        let sapwood = binary()?;
        let namespace_init = NamespaceInit::start()?;
        let dir = namespace_init.dir();
        let mut command = Command::new("unshare");
        command
            .args(["--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child", "--mount-proc"])
            .arg(workspace().join("tests/peers/kubernetes/cluster.sh"))
            .args([dir, &conda, &debian, sapwood]);
        let log = dir.join("cluster.log");
        let mut script =
            namespace_init.namespaces().run(|| Child::start("Kubernetes", &mut command, &log))?;
        let is_ready = |script: &Child| script.output().ends_with("ready\n");
        let _ = wait::until("Kubernetes", LIMIT, || {
            (is_ready(&script) || script.ended().is_some()).then_some(())
        });
        ensure!(is_ready(&script), "Kubernetes did not start\n{}", script.output_tail());
        let dirs = [
            dir.join("bin"),
            conda.join("bin"),
            helm.with_file_name(""),
            sapwood.with_file_name(""),
        ];
        let path = dirs.map(|dir| format!("{}:", dir.display())).concat() + &std::env::var("PATH")?;
        Ok(Self { _script: script, path, namespace_init })
    }

    /// Runs shell commands on the node, in a scratch directory. `$CHART` is the path of the chart.
    /// The error has their output.
    pub fn try_shell(&self, script: &str) -> Result<String> {
        let dir = self.namespace_init.dir();
        let mut shell = Command::new("bash");
        shell.args(["-ec", script]).current_dir(dir).env_clear().env("PATH", &self.path);
        shell.env("HOME", dir).env("KUBECONFIG", dir.join("kubeconfig"));
        shell.env("CHART", workspace().join("packaging/helm/sapwood"));
        match self.namespace_init.namespaces().run(|| run(script, &mut shell, LIMIT))? {
            (status, output) if status.success() => Ok(output),
            (_, output) => Err(anyhow!(output)),
        }
    }

    /// Runs commands that must succeed, and returns their output.
    #[track_caller]
    pub fn shell(&self, script: &str) -> String {
        match self.try_shell(script) {
            Ok(output) => output,
            Err(output) => panic!("failed: {script}\n{output}"),
        }
    }

    /// Runs commands that must fail with this text in their output.
    #[track_caller]
    pub fn refuses(&self, script: &str, reason: &str) {
        let output = self.try_shell(script).expect_err(script).to_string();
        assert!(output.contains(reason), "{script}: expected {reason:?} in\n{output}");
    }

    /// Repeats commands until they succeed, and returns their output.
    #[track_caller]
    pub fn eventually(&self, script: &str) -> String {
        let attempt =
            || self.try_shell(script).inspect_err(|_| wait::pause(Duration::from_secs(1)));
        match wait::until(script, LIMIT / 2, || attempt().ok()) {
            Ok(output) => output,
            Err(_) => self.shell(script),
        }
    }
}

impl Drop for Kubernetes {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let state = "kubectl get pods --all-namespaces; kubectl get events | tail -n 20
                kubectl logs --selector app.kubernetes.io/name=sapwood --all-containers --ignore-errors --prefix --tail 15 --max-log-requests 20";
            println!("{}", self.try_shell(state).unwrap_or_else(|output| output.to_string()));
        }
    }
}
