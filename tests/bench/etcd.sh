#!/usr/bin/env bash
# etcd.sh FOLDER: unpacks Debian unstable's etcd-server (3.5.30) into FOLDER, unless it is there.
#
# The package comes from the Debian mirror that this machine's apt uses. apt keeps its lists for
# that in a temporary folder, so nothing is installed and apt's configuration is unchanged.
set -euo pipefail
out=$(realpath -m "$1")
[ ! -x "$out/usr/bin/etcd" ] || exit 0

mkdir -p "$out"
# shellcheck source=tests/support/apt_unstable.sh
. "$(dirname "${BASH_SOURCE[0]}")/../support/apt_unstable.sh"
"${apt[@]}" download etcd-server
dpkg-deb --extract etcd-server_*.deb "$out"
