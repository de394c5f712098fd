# shellcheck shell=bash
# A script that sources this file continues in a temporary folder, where "${apt[@]}" is an apt-get
# for Debian unstable. The folder is removed when the script ends. To get source packages or another
# release, set apt_type to deb-src, or set apt_suite.

# shellcheck disable=SC2016 # apt expands this
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sort -u | sed -n 1p)
[ -n "$mirror" ] || { echo "run: apt knows no Debian mirror; run apt-get update" >&2; exit 1; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
[ "$(id -u)" -ne 0 ] || chown _apt "$work" # the user that apt downloads as
cd "$work" || exit
mkdir -p lists/partial archives/partial
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
echo "${apt_type:-deb} [signed-by=$keyring] $mirror ${apt_suite:-sid} main" >sources.list
apt=(apt-get -qq -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=-
    -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work" -o Dir::State::Status=/dev/null
    -o Debug::NoLocking=1)
"${apt[@]}" update
