#!/usr/bin/env bash
# etcd.sh FOLDER: unpacks Debian unstable's etcd-server (3.5.30) into FOLDER, unless it is there.
#
# The package comes from the Debian mirror that this machine's apt uses. apt keeps its lists for
# that in a temporary folder, so nothing is installed and apt's configuration is unchanged.
set -euo pipefail
out=$(realpath -m "$1")
[ ! -x "$out/usr/bin/etcd" ] || exit 0

# shellcheck disable=SC2016 # apt expands this
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sort -u | sed -n 1p)
[ -n "$mirror" ] || { echo "etcd.sh: apt knows no Debian mirror; run apt-get update" >&2; exit 1; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
[ "$(id -u)" -ne 0 ] || chown _apt "$work" # the user that apt downloads as
cd "$work"
mkdir -p lists/partial "$out"
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
echo "deb [signed-by=$keyring] $mirror sid main" >sources.list
apt=(apt-get -qq -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=-
    -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work" -o Dir::State::Status=/dev/null)
"${apt[@]}" update
"${apt[@]}" download etcd-server
dpkg-deb --extract etcd-server_*.deb "$out"
