#!/bin/bash
# A one-node Kubernetes cluster with real Pods, inside namespaces of its own. Needs root.
#
#   node.sh up                    run the node until this process is stopped
#   node.sh run COMMAND...        run a command in the node, as the cluster's administrator
#   node.sh run node.sh STEP...   where STEP is one of:
#     load ARCHIVE                  import an OCI archive
#     user NAME                     print a kubeconfig for that user
#     apiserver [FLAG...]           restart kube-apiserver with these extra flags; Pods keep running
#
# NODE_DIR names an empty directory for the state, with the logs in log/.
# The programs that tools/toolchain/src/node.rs installs must be on PATH.
set -euo pipefail

dir=${NODE_DIR:?must name the state directory}
self=$(realpath "$0")
pki=$dir/pki
# The address of the node, of DNS and of git.example.com. It exists only in the node's network namespace.
ip=192.0.2.1
services=10.96.0.0/16
pods=10.244.0.0/24

fail() {
    echo "node.sh: $*" >&2
    exit 1
}

retry() {
    local deadline=$((SECONDS + 300))
    until "$@" >"$dir/log/retry" 2>&1; do
        ((SECONDS < deadline)) || fail "timed out: $*: $(<"$dir/log/retry") (logs: $dir/log)"
        sleep 0.3
    done
}

start() {
    local name=$1
    shift
    setsid "$@" >>"$dir/log/$name" 2>&1 </dev/null &
    echo $! >"/run/$name.pid"
}

is_gone() { ! kill -0 "$1"; }

start_time() { cut -d' ' -f22 "/proc/$1/stat"; }

up() {
    ((EUID == 0)) || fail "the node needs root"
    [[ ! -e $dir/log ]] || fail "$dir has been used before"
    mkdir -p "$dir"/{log,home,tmp,cni,cgroup}
    # Process 1 stays in our process group, and the kernel ends every process of the node with it.
    unshare --user --mount --net --pid --uts --ipc --fork --kill-child \
        sh -c 'until grep -q . /proc/self/gid_map; do sleep 0.1; done; exec catatonit -P' &
    retry pgrep -P $!
    init=$(<"$dir/log/retry")
    trap 'kill -KILL "$init"; wait' EXIT
    echo "$init $(start_time "$init")" >"$dir/init"
    # IDs map to themselves, so that runAsUser and fsGroup work.
    echo '0 0 65536' >"/proc/$init/uid_map"
    echo '0 0 65536' >"/proc/$init/gid_map"
    retry grep -q catatonit "/proc/$init/comm"
    run "$self" isolate
    run "$self" boot
    echo "the node is ready after $SECONDS s"
    wait
}

run() {
    local pid started
    read -r pid started <"$dir/init"
    # The start time guards against a reused process id.
    [[ $(start_time "$pid") == "$started" ]] || fail "the node is not up"
    nsenter --target "$pid" --user --mount --net --pid --uts --ipc --wdns="$PWD" \
        env -i "PATH=$PATH:/usr/sbin:/sbin" "HOME=$dir/home" "TMPDIR=$dir/tmp" LANG=C.UTF-8 \
        "NODE_DIR=$dir" IN_NODE=1 "KUBECONFIG=$dir/super-admin.conf" "$@"
}

isolate() {
    [[ $(ip -o link | wc -l) == 1 ]] || fail "the network namespace is not new"
    mount -t proc proc /proc
    # Cgroups, and sysctls other than those of this network namespace, belong to the machine: make them read-only.
    mount --bind /proc/sys/net /proc/sys/net
    mount --rbind /proc/sys /proc/sys
    mount -o remount,bind,ro /proc/sys
    mount --rbind /sys/fs/cgroup "$dir/cgroup"
    mount -t sysfs -o ro sysfs /sys
    mount --move "$dir/cgroup" /sys/fs/cgroup
    findmnt -rn -o TARGET | grep ^/sys/fs/cgroup | sort -u | xargs -n1 mount -o remount,bind,ro
    # crun refuses a hybrid hierarchy even when it manages no cgroups.
    [[ ! -d /sys/fs/cgroup/unified ]] || mount -t tmpfs -o ro none /sys/fs/cgroup/unified

    mount -t tmpfs none /run
    mount -t tmpfs none /var/lib
    mount --bind "$dir/log" /var/log
    mount --make-rshared /

    printf '127.0.0.1 localhost\n%s node git.example.com redis.example.com\n' $ip >"$dir/hosts"
    echo "nameserver $ip" >"$dir/resolv.conf"
    mount --bind "$dir/hosts" /etc/hosts
    mount --bind "$dir/resolv.conf" /etc/resolv.conf
    hostname node

    # A bridge without ports has the node's address, and a default route that leads nowhere.
    ip link set lo up
    ip link add node0 type bridge
    ip addr add $ip/24 dev node0
    ip link set node0 up
    ip route add default dev node0
    echo 1 >/proc/sys/net/ipv4/ip_forward
}

configure() {
    # Without kubernetesVersion, kubeadm looks the version up online.
    cat >kubeadm.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: $ip}
nodeRegistration: {name: node}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $(kubeadm version -o short)
certificatesDir: $pki
encryptionAlgorithm: ECDSA-P256
networking: {serviceSubnet: $services}
END
    printf '#!/bin/sh\nexec crun --cgroup-manager=disabled "$@"\n' >runtime
    chmod +x runtime
    cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$dir/cni"}
[plugins."io.containerd.grpc.v1.cri".containerd]
snapshotter = "native"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = {BinaryName = "$dir/runtime"}
END
    cat >cni/pods.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [
  {"type": "ptp", "ipam": {"type": "host-local", "subnet": "$pods", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
    cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates: {KubeletInUserNamespace: true}
cgroupsPerQOS: false
enforceNodeAllocatable: []
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
localStorageCapacityIsolation: false
evictionHard: {memory.available: 1Mi}
imageGCHighThresholdPercent: 100
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
volumePluginDir: /var/lib/volume-plugins
clusterDNS: [$ip]
clusterDomain: cluster.local
authentication: {x509: {clientCAFile: $pki/ca.crt}}
authorization: {mode: AlwaysAllow}
END
    # Zeros leave the machine's conntrack settings alone.
    cat >proxy.yaml <<END
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: iptables
clusterCIDR: $pods
clientConnection: {kubeconfig: $KUBECONFIG}
oomScoreAdj: 0
conntrack: {maxPerCore: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
END
    # CoreDNS runs hosts before kubernetes, so no Service name resolves without fallthrough.
    cat >Corefile <<END
.:53 {
  bind $ip
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG
  }
  hosts {
    fallthrough
  }
}
END
    kubeadm init phase certs all --config kubeadm.yaml
    kubeadm init phase kubeconfig all --kubeconfig-dir "$dir" --config kubeadm.yaml
}

apiserver() {
    if [[ -f /run/apiserver.pid ]]; then
        kill -KILL "$(</run/apiserver.pid)"
        retry is_gone "$(</run/apiserver.pid)"
    fi
    start apiserver kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=$ip \
        --service-cluster-ip-range=$services --authorization-mode=Node,RBAC --enable-admission-plugins=NodeRestriction \
        --tls-cert-file="$pki/apiserver.crt" --tls-private-key-file="$pki/apiserver.key" --client-ca-file="$pki/ca.crt" \
        --service-account-key-file="$pki/sa.pub" --service-account-signing-key-file="$pki/sa.key" \
        --service-account-issuer=https://kubernetes.default.svc.cluster.local --kubelet-preferred-address-types=InternalIP \
        --kubelet-client-{certificate="$pki/apiserver-kubelet-client.crt",key="$pki/apiserver-kubelet-client.key"} \
        --proxy-client-{cert-file="$pki/front-proxy-client.crt",key-file="$pki/front-proxy-client.key"} \
        --requestheader-{client-ca-file="$pki/front-proxy-ca.crt",allowed-names=front-proxy-client} \
        --requestheader-{username-headers=X-Remote-User,group-headers=X-Remote-Group,extra-headers-prefix=X-Remote-Extra-} "$@"
    retry kubectl get --raw /readyz
}

load() { ctr --namespace k8s.io images import --snapshotter native "$1"; }

user() { kubeadm kubeconfig user --config "$dir/kubeadm.yaml" --client-name "$1"; }

load_pause_image() {
    mkdir pause
    cp "$(command -v catatonit)" pause/pause
    printf 'FROM scratch\nCOPY pause /\nUSER 65535:65535\nENTRYPOINT ["/pause", "-P"]\n' >pause/Dockerfile
    buildah --storage-driver vfs build --isolation chroot --tag localhost/pause:1 pause
    buildah --storage-driver vfs push localhost/pause:1 oci-archive:pause.tar:localhost/pause:1
    load pause.tar
}

boot() {
    cd "$dir"
    configure
    start etcd etcd --data-dir /var/lib/etcd --unsafe-no-fsync --log-level warn
    start containerd containerd --config containerd.toml
    "$self" apiserver
    # Without --flex-volume-plugin-dir, it creates directories in the machine's /usr/libexec.
    start controller-manager kube-controller-manager --kubeconfig controller-manager.conf --use-service-account-credentials \
        --service-account-private-key-file "$pki/sa.key" --root-ca-file "$pki/ca.crt" --leader-elect=false --secure-port 0 \
        --flex-volume-plugin-dir /var/lib/volume-plugins
    start scheduler kube-scheduler --kubeconfig scheduler.conf --leader-elect=false --secure-port 0
    start kubelet kubelet --config kubelet.yaml --kubeconfig kubelet.conf --node-ip $ip
    start proxy kube-proxy --config proxy.yaml
    start coredns coredns -conf Corefile
    load_pause_image
    # The node is ready when Service names resolve and a Pod has run.
    retry getent hosts kubernetes.default.svc.cluster.local
    retry kubectl run smoke --image localhost/pause:1
    retry kubectl wait pod/smoke --for=condition=Ready --timeout=5s
    kubectl delete pod smoke --wait=false
}

case ${1:-} in
up | run) "$@" ;;
isolate | boot | load | user | apiserver)
    [[ ${IN_NODE:-} ]] || fail "$1 works only inside the node: node.sh run node.sh $1"
    "$@"
    ;;
*) fail "usage:"$'\n'"$(sed -n '4,12s/^#//p' "$self")" ;;
esac
