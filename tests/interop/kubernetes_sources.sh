#!/usr/bin/env bash
# kubernetes_sources.sh FOLDER: puts what test_kubernetes_storage.py needs into FOLDER, unless it is
# there already: the source code of k8s.io/apiserver and its dependencies, and a Go that builds it.
#
# The source code comes from Debian unstable, on the mirror that this machine's apt uses. apt keeps
# its lists for that in a temporary folder, so nothing is installed. Go comes from conda-forge.
set -euo pipefail
out=$(realpath -m "$1")
mkdir -p "$out/root"
[ -x "$out/go/bin/go" ] ||
    micromamba create -y -q -p "$out/go" --override-channels -c conda-forge 'go-nocgo>=1.26'
[ ! -s "$out/version" ] || exit 0

# shellcheck source=tests/support/apt_unstable.sh
. "$(dirname "${BASH_SOURCE[0]}")/../support/apt_unstable.sh"
"${apt[@]}" install --download-only --no-install-recommends golang-k8s-apiserver-dev
for package in archives/golang-*-dev_*.deb; do
    dpkg-deb --extract "$package" "$out/root"
done
dpkg-deb --field archives/golang-k8s-apiserver-dev_*.deb Version >"$out/version"
