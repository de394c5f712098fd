#!/usr/bin/env bash
# go_sources.sh FOLDER SOURCES [PACKAGE...]: puts what another project's Go tests need into FOLDER,
# unless it is there already: the Debian package SOURCES with the source code that it depends on,
# each PACKAGE without its dependencies, and a Go that builds the tests.
#
# The packages come from Debian unstable, on the mirror that this machine's apt uses. apt keeps its
# lists for that in a temporary folder, so nothing is installed. Go comes from conda-forge.
set -euo pipefail
out=$(realpath -m "$1")
sources=$2
shift 2
mkdir -p "$out/root"
[ -x "$out/go/bin/go" ] ||
    micromamba create -y -q -p "$out/go" --override-channels -c conda-forge 'go-nocgo>=1.26'
[ ! -s "$out/version" ] || exit 0

# shellcheck source=tests/support/apt_unstable.sh
. "$(dirname "${BASH_SOURCE[0]}")/../support/apt_unstable.sh"
"${apt[@]}" install --download-only --no-install-recommends "$sources"
for package in archives/golang-*-dev_*.deb; do
    dpkg-deb --extract "$package" "$out/root"
done
for package; do
    "${apt[@]}" download "$package"
    dpkg-deb --extract "$package"_*.deb "$out/root"
done
dpkg-deb --field "archives/$sources"_*.deb Version >"$out/version"
