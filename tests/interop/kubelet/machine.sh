#!/usr/bin/env bash
# machine.sh DEVICE SECONDS: boots the root on DEVICE (root.sh) in namespaces of its own, and prints
# the id of its first process. The machine ends after SECONDS, or when standard input is closed.
# machine.sh --check only says whether the host has what that needs.
#
# Invariants:
# 1. The machine sees no file and no network of the host, and its default route leads nowhere.
# 2. It cannot write to /sys, nor to the sysctls outside its network namespace.
# 3. It sees only a new cgroup in each hierarchy. This script stays outside, and removes them.
set -euo pipefail
self=$(realpath "${BASH_SOURCE[0]}")

CONTROLLERS=(cpu cpuacct cpuset memory devices freezer pids)
# The kubelet refuses to start unless it reads these values. It gets ordinary files instead.
SYSCTLS=(vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000)

die() {
    echo "machine.sh: $*" >&2
    exit 1
}

# Prints the controllers of each cgroup v1 hierarchy, and this process's cgroup in it.
hierarchies() { awk -F: '$2 != "" {print $2, $3}' /proc/self/cgroup; }

# ---- on the host ----

groups=()

host_check() {
    local controller
    [ "$(id -u)" -eq 0 ] || die "this needs root"
    for controller in "${CONTROLLERS[@]}"; do
        findmnt -t cgroup -O "$controller" >/dev/null ||
            die "this needs cgroup v1, with the controller $controller"
    done
}

groups_create() {
    local controllers own parent old
    while read -r controllers own; do
        parent=$(findmnt -fno TARGET -t cgroup -O "$controllers")$own
        for old in "$parent"/drax-kubelet-*; do # left by a run of this script that was killed
            [[ ! -d $old || -e /proc/${old##*-} ]] || find "$old" -depth -type d -delete
        done
        mkdir "$parent/drax-kubelet-$$"
        groups+=("$parent/drax-kubelet-$$")
        if [ -e "$parent/cpuset.cpus" ]; then cp "$parent"/cpuset.{cpus,mems} "${groups[-1]}"; fi
        # Otherwise one busy process of the host would get as much time as the whole machine.
        if [ -e "$parent/cpu.shares" ]; then echo 4096 >"${groups[-1]}/cpu.shares"; fi
    done < <(hierarchies)
}

# A cgroup is busy until its last process has ended.
groups_remove() {
    [ ${#groups[@]} -gt 0 ] || return 0
    for _ in $(seq 60); do
        find "${groups[@]}" -depth -type d -delete 2>/dev/null && return
        sleep 0.5
        mapfile -t groups < <(ls -d "${groups[@]}" 2>/dev/null)
        [ ${#groups[@]} -gt 0 ] || return 0
    done
    die "cannot remove ${groups[*]}"
}

machine_run() { # DEVICE SECONDS
    trap groups_remove EXIT
    trap : HUP INT TERM # the cgroups can be removed only after the machine has ended
    host_check
    groups_create
    (
        for group in "${groups[@]}"; do echo "$BASHPID" >"$group/cgroup.procs"; done
        exec env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root \
            unshare --net --mount --pid --uts --ipc --cgroup --fork --kill-child "$self" --boot "$@"
    )
}

# ---- as process 1 of the machine ----

root_enter() { # DEVICE
    mount "$1" /mnt
    cp -r "$(dirname "$self")/etc" /mnt
    mount -t proc proc /mnt/proc
    cd /mnt
    pivot_root . mnt
    hash -r
    umount --lazy /mnt
    mount -t tmpfs tmpfs /run
    mount -t sysfs -o ro sysfs /sys
}

devices_create() {
    local device
    mount -t tmpfs -o mode=755 tmpfs /dev
    for device in null:3 zero:5 full:7 random:8 urandom:9; do
        mknod -m 666 "/dev/${device%:*}" c 1 "${device#*:}"
    done
    mkdir /dev/shm
    ln -s /proc/self/fd /dev/fd
    ln -s fd/0 /dev/stdin
    touch /dev/kmsg # the kubelet must be able to open it
}

sysctls_protect() {
    local setting
    mount --bind -o ro /proc/sys /proc/sys
    mount --bind /proc/sys/net /proc/sys/net
    mount -o remount,bind,rw /proc/sys/net
    for setting in "${SYSCTLS[@]}"; do
        echo "${setting#*=}" | install -D -m 644 /dev/stdin "/run/sysctls/${setting%=*}"
        mount --bind "/run/sysctls/${setting%=*}" "/proc/sys/${setting%=*}"
    done
}

groups_mount() {
    local controllers folder
    mount -t tmpfs tmpfs /sys/fs/cgroup
    while read -r controllers _; do
        folder=/sys/fs/cgroup/${controllers#name=}
        mkdir "$folder"
        mount -t cgroup -o "${controllers/#name=/none,name=}" cgroup "$folder"
    done < <(hierarchies)
}

# All addresses are from the ranges for documentation. The files in etc/ have the others.
network_create() {
    hostname node
    printf '127.0.0.1 localhost\n192.0.2.1 node\n' >/etc/hosts
    echo 'nameserver 192.0.2.1' >/etc/resolv.conf
    ip link set lo up
    ip link add node0 up type bridge
    ip address add 192.0.2.1/24 dev node0
    ip route add default dev node0
    # A bridge without an address of its own takes that of a port, so it would change with the Pods.
    ip link add cni0 address 02:00:00:00:00:01 up type bridge
    echo 1 >/proc/sys/net/ipv4/ip_forward
}

# As an init system does: starts the command once FILE exists, and again whenever it ends.
service() { # FILE COMMAND...
    while sleep 1; do
        [ ! -e "$1" ] || "${@:2}" || true
    done </dev/null &>"/var/log/kept/$2.log" &
}

kubelet() {
    local flags
    read -ra flags < <(cut -d '"' -f 2 /var/lib/kubelet/kubeadm-flags.env)
    command kubelet --config /var/lib/kubelet/config.yaml \
        --kubeconfig /etc/kubernetes/kubelet.conf "${flags[@]}"
}

# The kubelet deletes a Pod's logs with the Pod.
logs_keep() {
    local log name
    for log in /var/log/pods/*/*/*.log; do
        name=${log#/var/log/pods/}
        [ -e "/var/log/kept/${name//\//_}" ] || ln "$log" "/var/log/kept/${name//\//_}"
    done
}

machine_boot() { # DEVICE SECONDS
    local pid admin=/etc/kubernetes/super-admin.conf
    read -r pid _ </proc/self/stat # this is still the host's /proc
    root_enter "$1"
    devices_create
    sysctls_protect
    groups_mount
    mount --make-rshared /
    network_create
    mkdir -p /var/log/kept
    echo "$pid"
    service /etc/containerd/config.toml containerd
    service /run/containerd/containerd.sock dockerd
    service /var/lib/kubelet/config.yaml kubelet
    service /etc/kubernetes/initialized coredns -conf /etc/Corefile
    service /etc/kubernetes/initialized kube-proxy --kubeconfig $admin --oom-score-adj 0 \
        --conntrack-max-per-core 0 --conntrack-tcp-timeout-{established,close-wait}=0
    service /var/log/pods logs_keep
    timeout "$2" cat >/dev/null
}

case $1 in
--check) host_check ;;
--boot) machine_boot "${@:2}" ;;
*) machine_run "$@" ;;
esac
