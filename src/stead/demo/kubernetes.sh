#!/usr/bin/env bash
#
# stead-demo-kubernetes: a Kubernetes cluster of one node, with stead's etcd as its store and rkt as its runtime. A
# deployment answers through its service, also while `rkt cri` is dead. Exit status 0 when every check held.
#
# The script runs twice. The outer run makes cgroups, waits, and cleans up. The inner run is the first process of new
# namespaces, so that every program, mount, link and firewall rule of the node ends with it.
#
# usage: stead demo kubernetes [--keep]
# Kubernetes' programs are looked for in the directory KUBERNETES_BIN, and then on the PATH.

# Conditions are called through check, and some quoted scripts are for another shell.
# shellcheck disable=SC2317,SC2016

SELF=$(readlink -f "${BASH_SOURCE[0]}")
# shellcheck source=src/stead/demo/lib.sh
source "${SELF%/*}/stead-demo-lib"

PROGRAMS=(kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl)
VERSION=1.34.3
CGROUPS=/sys/fs/cgroup
COVERED=(/run /var/lib /var/log) # kubelet and the network plugins have fixed paths there.
ADDRESS=192.0.2.1
SERVICE=10.96.0.80
PODS=10.244.0.0/24
PATIENCE=300 # Seconds to wait for something that takes less than twenty on an idle machine.

# kubelet writes these settings of the whole machine where they differ.
SYSCTLS=(vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_maxkeys=1000000
    kernel/keys/root_maxbytes=25000000)

declare -A daemon # The process of each program that should be running.
groups=()         # The cgroups that the outer run has to see gone.
launcher=()

is_version_2() { [ -e $CGROUPS/cgroup.controllers ]; }

# The controllers of each hierarchy of version 1, such as "cpu,cpuacct" or "name=systemd".
hierarchies() { cut -d : -f 2 /proc/self/cgroup | grep .; }

# ---- commands on the node --------------------------------------------------------------------------

say() { printf '  %s$%s%s\n' "$bold" "$(quoted "$@")" "$plain"; }

# quiet COMMAND...: leaves the output in $ANSWER, and returns the command's status.
quiet() { ANSWER=$("$@" 2>&1 </dev/null); }

# start PROGRAM ARGUMENT...: runs a daemon until the demo ends.
start() {
    command "$@" >>"$1.log" 2>&1 </dev/null &
    daemon[$1]=$!
    disown
}

# This machine's own settings could name another data directory.
RKT_FLAGS=(--dir=/var/lib/rkt --local-config=/run/none --system-config=/run/none)
rkt() { command rkt "${RKT_FLAGS[@]}" "$@"; }

start_cri() {
    say rkt cri '&'
    start rkt "${RKT_FLAGS[@]}" cri "--cni-conf-dir=$PWD/net.d" --cni-bin-dir=/run/none
}

# await WHAT PROGRAM CONDITION...: a check without which the rest makes no sense. If it fails, the log of PROGRAM is
# shown, or that of a daemon that has ended. It asks seldom, because kubectl is a large program.
await() {
    local what=$1 name end=$((SECONDS + PATIENCE))
    log=$2.log
    until "${@:3}"; do
        for name in "${!daemon[@]}"; do
            [ -d "/proc/${daemon[$name]}" ] || what="$name runs" log=$name.log end=0
        done
        [ $SECONDS -lt $end ] || must "$what" false
        sleep 0.5
    done
    check "$what" true
}

finish() {
    summary "$log" "docs/guides/kubernetes.md"
    exit
}

# ---- conditions ------------------------------------------------------------------------------------

node_is_ready() { quiet kubectl get node node1 -o 'jsonpath={.spec.taints}{.status.conditions[?(@.type=="Ready")].status}' && answer_is True; }
has_replicas() { quiet kubectl get deployment web -o 'jsonpath={.status.readyReplicas}' && answer_is "$1"; }
pod_names() { kubectl get pods -o 'jsonpath={range .items[*]}{.metadata.name}{"\n"}{end}'; }

# The name of each pod, with the id of its container and the number of its restarts.
containers() {
    kubectl get pods --no-headers -o custom-columns=NAME:.metadata.name,ID:..containerID,RESTARTS:..restartCount | tr -s ' '
}

# answered_by POD...: sends requests to the service, and leaves the count of each response in $ANSWER.
answered_by() {
    quiet curl -q -fsS -m 5 --fail-early "http://$SERVICE/?[1-30]" &&
        [ "$(sort -u <<<"$ANSWER")" = "$(printf 'hello from %s\n' "$@" | sort)" ] && ANSWER=$(sort <<<"$ANSWER" | uniq -c)
}

show_requests() {
    say curl "http://$SERVICE/?[1-30]"
    await "each pod answers through the service" kube-proxy answered_by "$@"
    indent <<<"$ANSWER"
}

# ---- the scenes ------------------------------------------------------------------------------------

# One certificate serves everybody. Nothing outside the node can reach its network.
write_settings() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem -days 1 \
        -subj /O=system:masters/CN=demo -addext "subjectAltName=IP:$ADDRESS" 2>>"$log" || return
    cat >kubeconfig <<END
apiVersion: v1
kind: Config
current-context: demo
clusters: [{name: demo, cluster: {server: "https://$ADDRESS:6443", certificate-authority: cert.pem}}]
users: [{name: demo, user: {client-certificate: cert.pem, client-key: key.pem}}]
contexts: [{name: demo, context: {cluster: demo, user: demo}}]
END
    # The disk is the machine's, so its free space must not matter.
    cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/rkt/cri.sock
authentication: {x509: {clientCAFile: cert.pem}}
failSwapOn: false
failCgroupV1: false
resolvConf: ""
oomScoreAdj: 0
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 50Mi}
volumePluginDir: /var/lib/volume-plugins
END
    mkdir net.d && cat >net.d/10-pods.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [
  {"type": "bridge", "bridge": "cni0", "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "$PODS"}}]}
END
}

scene_control_plane() {
    local flags=(--kubeconfig=kubeconfig --leader-elect=false --secure-port=0)
    title "Kubernetes' control plane keeps its state in stead's etcd"
    must "there are a certificate and settings" write_settings
    say etcd '&'
    start etcd --data-dir=etcd
    await "etcd responds" etcd quiet etcdctl endpoint health
    say kube-apiserver --etcd-servers=http://127.0.0.1:2379 ... '&'
    start kube-apiserver --etcd-servers=http://127.0.0.1:2379 "--advertise-address=$ADDRESS" --service-cluster-ip-range=10.96.0.0/24 \
        --tls-cert-file=cert.pem --tls-private-key-file=key.pem --client-ca-file=cert.pem --authorization-mode=RBAC \
        --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=cert.pem \
        --service-account-signing-key-file=key.pem --kubelet-client-certificate=cert.pem --kubelet-client-key=key.pem \
        --kubelet-preferred-address-types=InternalIP
    await "the API server is ready" kube-apiserver quiet curl -q -fsS -m 10 --cacert cert.pem "https://$ADDRESS:6443/readyz"
    say kube-controller-manager ... '&'
    start kube-controller-manager "${flags[@]}" --service-account-private-key-file=key.pem --root-ca-file=cert.pem \
        --flex-volume-plugin-dir=/var/lib/volume-plugins
    say kube-scheduler ... '&'
    start kube-scheduler "${flags[@]}"
    show etcdctl get --prefix --keys-only /registry/namespaces/default
    check "etcd has Kubernetes' objects" answer_has /registry/namespaces/default
}

scene_node() {
    title "An unmodified kubelet takes rkt as its container runtime"
    start_cri
    await "rkt cri listens" rkt test -S /run/rkt/cri.sock
    say kubelet --config=kubelet.yaml ... '&'
    start kubelet --config=kubelet.yaml --kubeconfig=kubeconfig "--node-ip=$ADDRESS"
    say kube-proxy ... '&'
    # With another limit of connections, kube-proxy would write a setting of the whole machine. The files
    # for its timeouts are missing until the first firewall rule has loaded the module nf_conntrack.
    start kube-proxy --kubeconfig=kubeconfig --proxy-mode=iptables "--cluster-cidr=$PODS" --oom-score-adj=0 \
        --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0
    await "the node is ready" kubelet node_is_ready
    show kubectl get nodes -o custom-columns=NAME:.metadata.name,KUBELET:..kubeletVersion,RUNTIME:..containerRuntimeVersion
    check "its runtime is rkt" answer_has rkt://
}

write_deployment() {
    mkdir -p root/bin root/www && cp "$(command -v busybox)" root/bin/busybox && cat >web.yaml <<'END'
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: example.com/web:1.0
        imagePullPolicy: Never
        command: [/bin/busybox, sh, -c, 'echo "hello from $HOSTNAME" >/www/index.html && exec /bin/busybox httpd -f -h /www']
        readinessProbe: {httpGet: {port: 80}, periodSeconds: 2, timeoutSeconds: 10}
END
}

scene_deployment() {
    title "A deployment of two web servers answers through its service"
    must "the image's files are there" write_deployment
    must "the image is built" show rkt image build --format=oci --name=example.com/web --version=1.0 --output=web.tar root /bin/busybox
    must "the image is on the node" show rkt fetch --insecure-options=image oci:web.tar
    await "pods have an account" kube-controller-manager quiet kubectl get serviceaccount default
    must "there is a deployment" show kubectl create -f web.yaml
    must "there is a service" show kubectl expose deployment web --port=80 "--cluster-ip=$SERVICE"
    await "two pods are ready" kubelet has_replicas 2
    show kubectl get pods -o custom-columns=NAME:.metadata.name,STATUS:.status.phase,IP:.status.podIP
    mapfile -t pods < <(pod_names)
    show_requests "${pods[@]}"
    show kubectl exec "${pods[0]}" -- /bin/busybox cat /www/index.html
    check "a command runs in a pod" answer_is "hello from ${pods[0]}"
}

log_in_to_vault() { kubectl create token "$1" --audience=vault | vault write -field=token auth/kubernetes/login role=shop jwt=-; }

scene_vault() {
    local token
    local -x VAULT_ADDR=http://127.0.0.1:8200 VAULT_TOKEN=root
    title "A service account logs in to vault"
    [ -x "$HERE/vault" ] || {
        note "vault is not installed (package stead-vault): its scene is left out"
        return
    }
    say vault server -dev '&'
    start vault server -dev -dev-root-token-id=root -dev-no-store-token
    await "vault responds" vault quiet vault kv put secret/shop password=bacon
    vault policy write shop - >/dev/null <<<'path "secret/data/shop" { capabilities = ["read"] }'
    show kubectl create serviceaccount vault
    show kubectl create clusterrolebinding vault --clusterrole=system:auth-delegator --serviceaccount=default:vault
    show kubectl create serviceaccount shop
    kubectl create token vault >reviewer.jwt
    show vault auth enable kubernetes
    show vault write auth/kubernetes/config "kubernetes_host=https://$ADDRESS:6443" kubernetes_ca_cert=@cert.pem token_reviewer_jwt=@reviewer.jwt
    show vault write auth/kubernetes/role/shop bound_service_account_names=shop bound_service_account_namespaces=default \
        audience=vault token_policies=shop
    await "the account shop logs in" vault quiet log_in_to_vault shop
    token=$ANSWER
    note "as the account shop:"
    VAULT_TOKEN=$token show vault kv get -field=password secret/shop
    check "it reads its secret" answer_is bacon
    quiet log_in_to_vault default
    check "another account is refused" answer_has 'not authorized'
}

scene_kill() {
    local before
    title "The runtime's server is killed, and the pods go on"
    before=$(containers)
    say kill -9 "${daemon[rkt]}"
    kill -9 "${daemon[rkt]}"
    must "rkt cri is dead" wait_for "$PATIENCE" test ! -d "/proc/${daemon[rkt]}"
    unset 'daemon[rkt]'
    show_requests "${pods[@]}"
    start_cri
    must "a third pod is asked for" show kubectl scale deployment web --replicas=3
    await "three pods are ready" kubelet has_replicas 3
    show kubectl get pods
    check "the first two have the containers that they had" test "$(containers | grep -cFx "$before")" = 2
    mapfile -t pods < <(pod_names)
    show_requests "${pods[@]}"
}

# ---- the inner run ---------------------------------------------------------------------------------

# Mounts the cgroups again, so that the node's own are their roots.
mount_cgroups() {
    local version_2=false options name
    ! is_version_2 || version_2=true
    umount -n -l /sys
    mount -n -t sysfs sysfs /sys
    if $version_2; then
        mount -n -t cgroup2 cgroup2 $CGROUPS
        # A cgroup that has processes cannot hand its controllers down.
        mkdir $CGROUPS/daemons
        echo 0 >$CGROUPS/daemons/cgroup.procs
        sed 's/[^ ]\+/+&/g' $CGROUPS/cgroup.controllers >$CGROUPS/cgroup.subtree_control
        return
    fi
    mount -n -t tmpfs -o mode=755 demo $CGROUPS
    for options in $(hierarchies); do
        mkdir "$CGROUPS/${options#name=}"
        mount -n -t cgroup -o "${options/#name=/none,name=}" cgroup "$CGROUPS/${options#name=}"
        [[ $options != *,* ]] || for name in ${options//,/ }; do ln -s "$options" "$CGROUPS/$name"; done
    done
}

# The machine's settings become read-only, and a plain file covers each one that kubelet insists on.
cover_sysctls() {
    local name
    for name in kernel vm; do
        mount -n --bind -o ro "/proc/sys/$name" "/proc/sys/$name"
    done
    mkdir /run/sysctl
    for name in "${SYSCTLS[@]}"; do
        echo "${name#*=}" >"/run/sysctl/${name//\//.}"
        mount -n --bind "/run/sysctl/${name//\//.}" "/proc/sys/${name%=*}"
    done
}

# No link leads out of the node's network.
make_network() {
    echo node1 >/proc/sys/kernel/hostname
    ip link set lo up
    ip link add eth0 up type veth peer name eth0-peer
    ip link set eth0-peer up
    ip address add "$ADDRESS/24" dev eth0
    ip route add default dev eth0
}

# This runs in all the new namespaces but that of the processes.
enter_node() {
    local path
    set -e
    mount_cgroups
    mount -n -t tmpfs -o mode=755 demo /run
    for path in "${COVERED[@]:1}"; do
        mkdir -p ".$path"
        mount -n --bind ".$path" "$path"
    done
    make_network
    exec unshare --pid --fork --kill-child --mount-proc bash -c 'source "$1" && run_node' node "$SELF"
}

run_node() {
    set -e
    cover_sysctls
    mount -n --make-rshared /
    set +e
    log=openssl.log
    export HOME=$PWD KUBECONFIG=$PWD/kubeconfig
    scene_control_plane
    scene_node
    scene_deployment
    scene_vault
    scene_kill
    finish
}

# ---- the outer run ---------------------------------------------------------------------------------

explain_missing() {
    local arch
    arch=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
    cat >&2 <<END
stead demo: these programs of Kubernetes are missing: $*
The demo downloads nothing. Put them on the PATH, or name their directory in KUBERNETES_BIN.

From Kubernetes' own release:
    curl -fL https://dl.k8s.io/v$VERSION/kubernetes-server-linux-$arch.tar.gz | tar -xz
    export KUBERNETES_BIN=\$PWD/kubernetes/server/bin
Or from conda-forge:
    micromamba create -p \$PWD/kubernetes -c conda-forge kubernetes-{server,node,client}=$VERSION
    export KUBERNETES_BIN=\$PWD/kubernetes/bin

Then run the demo as root. sudo passes the variable on with --preserve-env=KUBERNETES_BIN.
END
    exit 1
}

refuse_covered() {
    local path
    for path in "${COVERED[@]}"; do
        [[ $1 != "$path"/* ]] || die "the node has its own $path, and would not see $1"
    done
}

prepare() {
    local name path missing=()
    local -A found
    for name in "${PROGRAMS[@]}"; do
        path=$(PATH=${KUBERNETES_BIN:+$KUBERNETES_BIN:}$PATH type -P "$name") && [ -x "$path" ] || missing+=("$name")
        found[$name]=$path
    done
    [ ${#missing[@]} = 0 ] || explain_missing "${missing[@]}"
    # The daemons are watched, but a kubectl that cannot run would look like a node that is slow.
    KUBECONFIG=/dev/null quiet "${found[kubectl]}" version --client || die "${found[kubectl]} does not run: $ANSWER"
    # The PATH could have the originals under the same names.
    for name in etcd etcdctl rkt; do
        [ -x "$HERE/$name" ] || die "stead's $name is missing; install the packages stead-etcd and stead-rkt"
    done
    [ "$(id -u)" = 0 ] || die "a node needs root; run it as root, or with sudo --preserve-env=KUBERNETES_BIN"
    PATH=$PATH:/usr/sbin:/sbin
    for name in busybox curl ip iptables openssl setpriv unshare; do
        command -v "$name" >/dev/null || die "$name is missing; apt-get install busybox-static curl iproute2 iptables openssl util-linux"
    done
    ! ldd "$(command -v busybox)" >/dev/null 2>&1 || die "the image needs a static busybox; apt-get install busybox-static"
    unshare --mount --net --pid --cgroup --fork sh -ec 'ip link add type bridge; ip link add type veth' 2>/dev/null ||
        die "this machine refuses namespaces, or bridge or veth devices in them"
    DIR=$(readlink -f "$DIR")
    refuse_covered "$DIR"
    refuse_covered "$SELF"
    mkdir "$DIR/bin"
    for name in "${PROGRAMS[@]}"; do
        path=$(readlink -f "${found[$name]}")
        refuse_covered "$path"
        ln -s "$path" "$DIR/bin/$name"
    done
}

make_group() {
    mkdir "$1" || die "cannot make a cgroup for the node"
    groups+=("$1")
}

# Fills groups, and launcher with the words that start a command in them.
make_cgroups() {
    local name=${DIR##*/} options path file
    if is_version_2 && [ -d /run/systemd/system ]; then
        groups=("$CGROUPS/system.slice/$name.scope")
        launcher=(systemd-run --quiet --scope --collect --slice=system.slice "--unit=$name.scope" --property=Delegate=yes)
        return
    elif is_version_2; then
        make_group "$CGROUPS/$name"
        for file in cpu cpuset memory pids; do
            grep -qw $file "$CGROUPS/$name/cgroup.controllers" || die "kubelet needs $file in $CGROUPS/cgroup.subtree_control"
        done
    else
        while IFS=: read -r _ options path; do
            path=$CGROUPS/${options#name=}$path
            [ -n "$options" ] || continue
            make_group "$path/$name"
            for file in cpuset.cpus cpuset.mems; do
                [ ! -e "$path/$file" ] || cat "$path/$file" >"$path/$name/$file"
            done
        done </proc/self/cgroup
    fi
    launcher=(sh -ec 'while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs"; shift; done; shift; exec "$@"' sh "${groups[@]}" --)
}

# A cgroup is busy until the last of its processes has ended. systemd may remove its scope first.
remove_group() {
    find "$1" -depth -type d -delete 2>/dev/null
    [ ! -e "$1" ]
}

clean_up_more() {
    local group
    trap '' INT TERM HUP
    for group in "${groups[@]}"; do
        wait_for "$PATIENCE" remove_group "$group" || echo "stead demo: cannot remove $group" >&2
    done
}

main() {
    local status
    begin "$@"
    prepare
    make_cgroups
    # The node ends with this shell, even if that is killed. It inherits no variable, such as a proxy or a KUBECONFIG.
    "${launcher[@]}" setpriv --pdeathsig=KILL env -i -C "$DIR" "PATH=$DIR/bin:$HERE:$PATH" \
        unshare --mount --net --uts --ipc --cgroup bash -c 'source "$1" && enter_node' node "$SELF" &
    jobs_started=($!)
    wait $!
    status=$?
    jobs_started=()
    return $status
}

# The inner run reads this file for its functions.
[ "${BASH_SOURCE[0]}" != "$0" ] || main "$@"
