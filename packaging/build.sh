#!/usr/bin/env bash
# build.sh FOLDER: Debian's packages of this tree, into FOLDER. `./run package` calls it.
#
# dpkg wants debian/ at the top and writes beside that, so it works in a copy. Packages that were
# built from the same sources are kept; remove them to build again.
set -euo pipefail
top=$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")
mkdir -p "$1"
out=$(realpath "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir "$work/drax"
tar -C "$top" --anchored --exclude='./build*' --exclude=./.git --exclude=./tests -c . |
    tar -C "$work/drax" -x
cd "$work/drax"
sources=$(tar --sort=name --mtime=@0 --exclude=__pycache__ -c . | sha256sum)
if { echo "$sources" && cat "$out"/*.deb; } 2>/dev/null | sha256sum | cmp -s - "$out/.built"; then
    ls "$out"/*.deb
    exit
fi
mv packaging/debian .
cat >debian/changelog <<END
drax ($(sed -n 's/^project(drax VERSION \([^ ]*\).*/\1/p' CMakeLists.txt)) unstable; urgency=medium

  * Built from the sources of Drax.

 -- $(sed -n 's/^Maintainer: //p' debian/control)  $(git -C "$top" log -1 --format=%cD || date -R)
END
DEB_BUILD_OPTIONS=${DEB_BUILD_OPTIONS:-noautodbgsym terse} \
    dpkg-buildpackage --build=binary --no-sign --ignore-builtin-builddeps >&2
rm -f "$out"/*drax*.deb
mv "$work"/*.deb "$out"
{ echo "$sources" && cat "$out"/*.deb; } | sha256sum >"$out/.built"
ls "$out"/*.deb
