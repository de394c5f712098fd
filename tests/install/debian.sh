#!/usr/bin/env bash
# debian.sh VERSION [COMMAND...]: runs the README's two commands, ./run and ./run test, in a clean
# root of Debian 12 or 13. With a COMMAND, it runs that in the root's copy of this tree instead.
#
# The root is made by debootstrap, and gets only the tools of packaging/tools.sh. It is removed at
# the end. If DRAX_ROOT names a directory, the root is kept there, and the next run reuses its
# packages and its builds.
#
# No directory of this machine is mounted in the root. Its processes, mounts and network are in
# namespaces of their own, and only apt-get and npm reach this machine's network.
set -euo pipefail
self=$(realpath "${BASH_SOURCE[0]}")
top=$(realpath "$(dirname "$self")/../..")
# shellcheck source=tests/timed.sh
. "$top/tests/timed.sh"
tools=/opt/tools # in the root

die() {
    echo "debian.sh: $*" >&2
    exit 1
}

mirror_find() { # LABEL
    # shellcheck disable=SC2016 # apt expands it
    apt-get indextargets --format '$(REPO_URI)' "Label: $1" | sed -n 1p
}

root_create() { # CODENAME
    local mirror security program
    mirror=$(mirror_find Debian) security=$(mirror_find Debian-Security)
    timed debootstrap unshare --mount --pid --fork --kill-child \
        debootstrap --variant=minbase "$1" "$root" "${mirror:-http://deb.debian.org/debian}"
    echo "deb ${security:-http://deb.debian.org/debian-security} $1-security main" \
        >>"$root/etc/apt/sources.list" # Debian 12 has clang 22 only there
    DESTDIR=$root timed tools "$top/packaging/tools.sh" $tools >/dev/null
    apt-config dump --no-empty Acquire >"$root/etc/apt/apt.conf.d/mirror"
    echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/quick"
    cp /etc/hosts "$root/etc"
    for program in /usr/bin/apt-get $tools/bin/npm; do # process 1 stays in this machine's network
        printf '#!/bin/sh\nexec nsenter --net=/proc/1/ns/net %s "$@"\n' "$program" \
            >"$root/usr/local/bin/${program##*/}"
        chmod +x "$root/usr/local/bin/${program##*/}"
    done
    mkdir "$root/drax"
}

sources_copy() {
    find "$root/drax" -mindepth 1 -maxdepth 1 ! -name 'build*' -exec rm -r --one-file-system {} +
    tar -C "$top" --anchored --exclude='./build*' --exclude=./.git -c . | tar -C "$root/drax" -x
}

# The root has no sysfs, so the C library would set errno to ENOENT when it counts the processors.
# gRPC 1.51 counts them when a mutex is first contended. If that happens just after connect(), it
# takes errno for the result of connect(), and the call fails.
processors_list() {
    mkdir -p "$root/sys/devices/system/cpu"
    echo "0-$(($(getconf _NPROCESSORS_ONLN) - 1))" >"$root/sys/devices/system/cpu/online"
}

# Runs as process 1 of the new namespaces.
root_enter() { # COMMAND...
    mount -t proc proc "$root/proc"
    mount -t tmpfs tmpfs "$root/dev/shm"
    mount -t devpts -o newinstance,ptmxmode=0666 devpts "$root/dev/pts"
    unshare --net sh -c 'ip link set lo up && exec "$@"' sh \
        chroot "$root" env -i -C /drax HOME=/root LANG=C.UTF-8 \
        PATH=/usr/local/bin:$tools/bin:/usr/sbin:/usr/bin "$@"
}

# The README's first command, with the commands and the address that it prints.
cluster_check() {
    local log=/tmp/run.log pid
    ./run >$log &
    pid=$!
    until grep -q 'Ctrl-C stops' $log; do
        kill -0 $pid 2>/dev/null || die "./run failed"
        sleep 1
    done
    cat $log
    for _ in 1 2; do # a later ./run prints the same commands, and its cluster still has the key
        [ "$(bash -ec "$(grep '^    ' $log)" | tail -n 1)" = green ]
    done
    [ "$(etcdctl --endpoints 127.0.0.1:2399 get config/color --print-value-only)" = green ]
    curl -fsS -o /dev/null "$(grep -o 'http://.*' $log)"
    kill $pid
    wait $pid
}

case ${1:-} in
--enter)
    root=$2
    root_enter "${@:3}"
    exit
    ;;
--cluster)
    cluster_check
    exit
    ;;
--readme)
    export DRAX_WERROR=ON # users get these builds without it
    timed ./run "$self" --cluster
    # Debian 13 has llhttp, so that its run is the one that tests the build with it.
    grep -q '^12' /etc/debian_version || ldd build/bin/drax-etcd | grep libllhttp ||
        die "drax-etcd was not built with llhttp"
    exec ./run test
    ;;
12) codename=bookworm ;;
13) codename=trixie ;;
*) die "usage: debian.sh 12|13 [COMMAND...]" ;;
esac
shift
[ "$(id -u)" -eq 0 ] || die "this needs root"
command -v micromamba >/dev/null || die "this needs micromamba, to install the tools in the root"
root=$(realpath -m "${DRAX_ROOT:-$(mktemp -d /var/tmp/drax-test-XXXXXX)}")
[ -n "${DRAX_ROOT:-}" ] || trap 'rm -rf --one-file-system "$root"' EXIT
if [ ! -d "$root/drax" ]; then
    [ -z "$(ls -A "$root" 2>/dev/null)" ] || die "$root is not empty"
    mkdir -p "$root"
    chmod 755 "$root"
    root_create "$codename"
fi
grep -qx "VERSION_CODENAME=$codename" "$root/etc/os-release" || die "$root is not Debian $codename"
sources_copy
processors_list
[ $# -gt 0 ] || set -- tests/install/debian.sh --readme
unshare --mount --pid --fork --kill-child "$self" --enter "$root" "$@"
