#!/usr/bin/env bash
# apt.sh PACKAGE...: installs packages for ./run, as root.
#
# Some are servers, which the tests start by themselves. So no service starts with its package, nor
# at the next boot.
set -euo pipefail
exec >&2 </dev/null
export DEBIAN_FRONTEND=noninteractive

echo "run: installing these packages, for which apt may upgrade others: $*"
apt-get update -q
offered=$(apt-cache madison "$@" | awk '/Packages$/ {print $1}')
packages=()
for package; do
    if grep -qxF "$package" <<<"$offered"; then
        packages+=("$package")
    else
        echo "run: going on without $package, which this system does not offer." \
            "Set DRAX_INSTALL=no to stop trying."
    fi
done

policy=${DPKG_ROOT:-}/usr/sbin/policy-rc.d
if [ ! -e "$policy" ]; then
    trap 'rm -f "$policy"' EXIT
    printf '#!/bin/sh\nexit 101\n' >"$policy"
    chmod +x "$policy"
fi
apt-get install -q -y --no-install-recommends "${packages[@]}"
for package in "${packages[@]}"; do
    case $package in
    prometheus | etcd-server | patroni | postgresql | haproxy)
        systemctl disable "${package%-server}" 2>/dev/null || true
        ;;
    esac
done
