#!/usr/bin/env bash
# root.sh DIR: downloads the files of the machine of test_kubelet into DIR/root, unless it has them.
#
# The root is a clean Debian 12 with containerd and Docker, and with Kubernetes from conda-forge.
# Its file /base.tar has the same Debian with only Python and busybox. The test has no registry, so
# that file stands in for the images that others publish.
set -euo pipefail

BASE_PACKAGES=(python3-pip python3-cffi python-is-python3 busybox-static)
PACKAGES=(containerd runc containernetworking-plugins docker.io iptables conntrack iproute2 curl
    etcd-client)
CONDA_PACKAGES=(kubernetes-server=1.34 kubernetes-node=1.34 kubernetes-client=1.34 coredns=1.8
    docker-compose=2.40)

die() {
    echo "root.sh: $*" >&2
    exit 1
}

# What a package's scripts start or mount ends with these namespaces.
confined() { unshare --mount --pid --fork --kill-child "$@"; }

apt_install() { # PACKAGE...
    DEBIAN_FRONTEND=noninteractive confined chroot "$root" sh -ec \
        'apt-get update; apt-get install -y --no-install-recommends "$@"; apt-get clean' sh "$@"
}

debian_install() {
    local mirror
    # shellcheck disable=SC2016 # apt expands it
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
    confined debootstrap --variant=minbase bookworm "$root" \
        "${mirror:-http://deb.debian.org/debian}"
    apt-config dump --no-empty Acquire >"$root/etc/apt/apt.conf.d/mirror"
    echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/quick"
    printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d" # no daemons
    cp /etc/hosts "$root/etc"
    apt_install "${BASE_PACKAGES[@]}"
    rm "$root"/usr/lib/python3*/EXTERNALLY-MANAGED # the image "python" lets pip install
    tar -C "$root" --exclude=./{var/lib/apt,var/cache,usr/share/doc,usr/share/locale} \
        -cf "$folder/base.tar" .
    mv "$folder/base.tar" "$root"
    apt_install "${PACKAGES[@]}"
}

kubernetes_install() {
    local bin=$folder/conda/bin
    micromamba create -y -q -p "$folder/conda" --override-channels -c conda-forge \
        "${CONDA_PACKAGES[@]}"
    cp "$bin"/{kubeadm,kubectl,kubelet,coredns} \
        "$bin"/kube-{apiserver,controller-manager,scheduler,proxy} "$root/usr/local/bin"
    install -D -t "$root/usr/libexec/docker/cli-plugins" "$bin/docker-compose"
    rm -r "$folder/conda"
}

"$(dirname "${BASH_SOURCE[0]}")/machine.sh" --check
folder=$(realpath -m "$1")
root=$folder/root
wanted="${BASE_PACKAGES[*]} ${PACKAGES[*]} ${CONDA_PACKAGES[*]}"
[ "$(cat "$folder/installed" 2>/dev/null)" != "$wanted" ] || exit 0
for program in debootstrap micromamba; do
    command -v $program >/dev/null || die "this needs the program $program"
done
rm -rf --one-file-system "$root" "$folder/conda"
mkdir -p "$root"
debian_install
kubernetes_install
echo "$wanted" >"$folder/installed"
