#!/usr/bin/env bash
# apt.sh PACKAGE...: installs packages for ./run, as root. Of PACKAGE|OTHER, it installs the first
# that the system offers.
#
# Some are servers, which the tests start by themselves. So no service starts with its package, nor
# at the next boot.
set -euo pipefail
exec >&2 </dev/null
export DEBIAN_FRONTEND=noninteractive

# Prints the first package that provides this one, as a renamed package provides its old name.
# apt-get would fail if it had to choose among several.
provider_find() { # PACKAGE
    apt-cache showpkg "$1" | awk 'heading {print $1} {heading = /^Reverse Provides:/}'
}

echo "run: installing these packages, for which apt may upgrade others: $*"
apt-get update -q
offered=$(apt-cache madison "${@%|*}" "${@#*|}" | awk '/Packages$/ {print $1}')
packages=()
for word; do
    package=${word%|*}
    grep -qxF "$package" <<<"$offered" || package=${word#*|}
    if grep -qxF "$package" <<<"$offered"; then
        packages+=("$package")
    elif provider=$(provider_find "$package") && [ -n "$provider" ]; then
        packages+=("$provider")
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
    redis-server) systemctl disable "$package" 2>/dev/null || true ;;
    esac
done
