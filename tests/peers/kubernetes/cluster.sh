#!/bin/bash
# Starts a Kubernetes cluster of one node that runs real pods, and prints "ready".
#
#   cluster.sh DIR CONDA DEBIAN SAPWOOD
#
# DIR receives the logs and `kubeconfig`. CONDA and DEBIAN are the directories with the programs, and SAPWOOD is the binary for the
# image `sapwood.test/sapwood:test`. The caller provides new network, mount, PID, UTS and IPC namespaces, and ends the PID namespace.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
dir=$1 conda=$2 debian=$3 sapwood=$4
export PATH=$dir/bin:$conda/bin:$debian/usr/bin:$debian/usr/sbin:$PATH KUBECONFIG=$dir/kubeconfig HOME=$dir
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
node=10.88.0.1 architecture=$(dpkg --print-architecture)
cd "$dir"

start() { "$@" > "$1.log" 2>&1 & }
until_true() { until "$@" > /dev/null 2>&1; do sleep 0.5; done; }
wrap() { printf '#!/bin/sh\n%s "$@"\n' "$2" > "bin/$1" && chmod +x "bin/$1"; }

# The kubelet and runc would change kernel settings and cgroups, which no namespace contains, so these are made read-only. The kubelet
# finds the settings that it wants in ordinary files, and runc does without cgroups. Pods therefore have no resource limits here.
isolate() {
    mount --make-rshared /
    for path in /run /var/lib /var/log; do mount -t tmpfs -o mode=755 tmpfs $path; done
    for path in /proc/sys/kernel /proc/sys/vm; do mount --bind -o ro $path $path; done
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
        echo "${setting#*=}" > "/run/${setting##*/}"
        mount --bind "/run/${setting##*/}" "/proc/sys/${setting%=*}"
    done
    for path in $(findmnt -rno TARGET -t cgroup,cgroup2); do mount -o remount,bind,ro "$path"; done
    mkdir bin
    wrap runc "exec $debian/usr/sbin/runc --rootless=true"
    wrap nft "LD_LIBRARY_PATH=$debian/usr/lib/$(uname -m)-linux-gnu exec $debian/usr/sbin/nft"
    hostname node
    ip link set lo up
    ip link add pods address 02:00:00:00:00:01 type bridge
    ip address add $node/24 dev pods
    ip link set pods up
    ip route add default dev pods
}

start_control_plane() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=authority -keyout ca.key -out ca.crt 2> /dev/null
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=api -keyout api.key -out api.crt -CA ca.crt \
        -CAkey ca.key -addext subjectAltName=IP:$node,IP:10.96.0.1 -addext basicConstraints=CA:FALSE 2> /dev/null
    echo 'admin,admin,admin,system:masters' > tokens.csv
    kubectl config set-cluster test --server https://$node:6443 --certificate-authority ca.crt
    kubectl config set-credentials admin --token admin
    kubectl config set-context test --cluster test --user admin
    kubectl config use-context test
    start etcd --data-dir /var/lib/etcd
    start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $node --service-cluster-ip-range 10.96.0.0/24 \
        --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens.csv --authorization-mode RBAC \
        --service-account-issuer https://kubernetes.default.svc --service-account-key-file api.crt \
        --service-account-signing-key-file api.key --kubelet-preferred-address-types InternalIP --enable-priority-and-fairness=false \
        --watch-cache=false
    until_true kubectl get --raw /readyz
    start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file ca.crt \
        --use-service-account-credentials --controllers "$(echo statefulset deployment replicaset job cronjob disruption endpointslice \
        garbagecollector serviceaccount root-ca-cert-publisher persistentvolume-binder pvc-protection | tr ' ' ,)"
    start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
}

# import NAME PROGRAM [ARGUMENT]: creates an image with a program of this machine and its shared libraries.
import() {
    local program=/usr/bin/${2##*/}
    mkdir -p image/root/usr/bin
    cp "$2" "image/root$program"
    for library in $(ldd "$2" | grep -o '/[^ ]*'); do
        # The image has no ld.so.cache, so the loader searches only its default directories.
        case $library in
        /lib* | /usr/lib*) install -D "$library" "image/root$library" ;;
        *) install -D --target-directory image/root/usr/lib "$library" ;;
        esac
    done
    tar -cf image/layer.tar -C image/root .
    cat > image/config.json <<END
{"os": "linux", "architecture": "$architecture", "config": {"User": "10001:10001", "Entrypoint": ["$program"${3:+, \"$3\"}]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(openssl sha256 -r image/layer.tar | cut -d' ' -f1)"]}}
END
    echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"$1\"], \"Layers\": [\"layer.tar\"]}]" > image/manifest.json
    tar -c -C image manifest.json config.json layer.tar | ctr --namespace k8s.io images import -
    rm -r image
}

start_node() {
    cp -r "$here" /run/node
    ln -s "$debian/usr/lib/cni" /run/node/cni
    start containerd --config /run/node/containerd.toml
    until_true ctr version
    import sapwood.test/pause:test "$(command -v sleep)" infinity
    import sapwood.test/sapwood:test "$sapwood"
    start kubelet --config /run/node/kubelet.yaml --kubeconfig kubeconfig --node-ip $node --node-labels topology.kubernetes.io/zone=north
    start kube-proxy --kubeconfig kubeconfig --proxy-mode nftables --cluster-cidr 10.88.0.0/24 --conntrack-max-per-core 0 \
        --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0 --oom-score-adj 0
    start coredns -conf /run/node/Corefile
    until_true kubectl wait --for condition=Ready node/node
    # The controller that would remove this taint is not running.
    kubectl taint node node node.kubernetes.io/not-ready-
}

create_volumes() {
    for n in $(seq 8); do
        mkdir -p "/var/lib/volumes/$n"
        sed "s/NUMBER/$n/" "$here/volume.yaml"
    done | kubectl create --filename -
}

isolate
start_control_plane
start_node
create_volumes
echo ready
wait
