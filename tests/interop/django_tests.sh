#!/usr/bin/env bash
# django_tests.sh FOLDER: unpacks Django's tests of caches into FOLDER, unless they are there.
#
# They come from the source package of this machine's release of Debian. apt keeps its lists for
# that in a temporary folder, so apt's configuration needs no deb-src line.
set -euo pipefail
out=$(realpath -m "$1")
[ ! -s "$out/cache/tests.py" ] || exit 0

mkdir -p "$out"
apt_type=deb-src apt_suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
# shellcheck source=tests/support/apt_unstable.sh
. "$(dirname "${BASH_SOURCE[0]}")/../support/apt_unstable.sh"
"${apt[@]}" source --download-only --only-source python-django
tar --extract --no-same-owner --file python-django_*.orig.tar.*z --directory "$out" \
    --strip-components 2 --wildcards --no-wildcards-match-slash '*/tests/cache'
