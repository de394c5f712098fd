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

# shellcheck disable=SC2016 # apt expands this
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sort -u | sed -n 1p)
[ -n "$mirror" ] || { echo "run: apt knows no Debian mirror; run apt-get update" >&2; exit 1; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
[ "$(id -u)" -ne 0 ] || chown _apt "$work" # the user that apt downloads as
cd "$work"
mkdir -p lists/partial archives/partial
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
echo "deb [signed-by=$keyring] $mirror sid main" >sources.list
apt=(apt-get -qq -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=-
    -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work" -o Dir::State::Status=/dev/null
    -o Debug::NoLocking=1)
"${apt[@]}" update
"${apt[@]}" install --download-only --no-install-recommends golang-k8s-apiserver-dev
for package in archives/golang-*-dev_*.deb; do
    dpkg-deb --extract "$package" "$out/root"
done
dpkg-deb --field archives/golang-k8s-apiserver-dev_*.deb Version >"$out/version"
