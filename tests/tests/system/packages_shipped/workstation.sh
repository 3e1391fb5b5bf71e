#!/bin/bash
# The workstation of docs/operating/first-cluster.md. It connects three machines, runs the commands in the file `steps`, and checks the result.
# The arguments are the process ids of the machines. The script runs in the network of the first, and has its own mounts.
set -eu
declare -A machines=([one]=$1 [two]=$2 [three]=$3)

ssh() {
    [ "$1" != -n ] || shift
    nsenter --all --target "${machines[$1]}" sh -ec 'sudo() { "$@"; }; cd /root;'"${*:2}"
}
scp() { ssh "${2%:}" "cat > $1" < "$1"; }
sapwood() { "$BINARY" "$@"; }
prometheus() { setpriv --pdeathsig KILL "$PROMETHEUS" "$@" > prometheus.log 2>&1 & }

printf '127.0.0.1 localhost\n10.7.0.1 one\n10.7.0.2 two\n10.7.0.3 three\n' > hosts
mount --bind hosts /etc/hosts
for host in one two three; do ssh $host 'cat > /etc/hosts' < hosts; done
ip link add switch type bridge
ip address add 10.7.0.1/24 dev switch
ip link set switch up
for n in 2 3; do
    ip link add to-$n type veth peer name eth0 netns "${!n}"
    ip link set to-$n master switch up
    nsenter --net --target "${!n}" sh -ec "ip address add 10.7.0.$n/24 dev eth0; ip link set eth0 up"
done

set -x
# shellcheck disable=SC1091
source ./steps

sapwood topic list -o csv | grep orders,6,3
password=$(sed -n 's/.*password="\(.*\)";/\1/p' cluster/admin.properties)
for host in one two three; do
    ssh $host systemctl is-enabled sapwood
    get=(curl --silent --cacert cluster/ca.pem --output /dev/null --write-out '%{http_code}')
    [ "$("${get[@]}" https://$host:9644/metrics)" = 401 ]
    [ "$("${get[@]}" --user "admin:$password" https://$host:9644/topics/orders)" = 200 ]
done
until curl --silent localhost:9090/api/v1/query --data 'query=sum(up)==3' | grep '"value"'; do sleep 1; done
curl --silent localhost:9090/api/v1/rules | grep --count SapwoodClusterDown
