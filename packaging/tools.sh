#!/usr/bin/env bash
# tools.sh FOLDER: installs GCC, CMake and Node.js from conda-forge, in the versions of tools.txt.
# FOLDER must not exist yet. To use the tools, put FOLDER/bin first in PATH.
#
# With DESTDIR, the files go below that directory, for a system whose root it is.
set -euo pipefail
table=$(dirname "${BASH_SOURCE[0]}")/tools.txt
triplet=x86_64-conda-linux-gnu
multiarch=x86_64-linux-gnu

die() {
    echo "tools.sh: $*" >&2
    exit 1
}

version() { awk -v name="$1" '$1 == name {print $2}' "$table"; }

# Each tool has its own environment, because CMake and Node.js bring libraries such as OpenSSL,
# which the compiler must not see.
environment_create() { # NAME PACKAGE...
    micromamba create --quiet --yes --prefix "$top/$1" --relocate-prefix "$folder/$1" \
        --always-copy --override-channels --channel conda-forge "${@:2}"
}

# The compiler uses the system's headers and libraries, and not those of conda-forge.
compiler_add() { # NAME PROGRAM
    cat >"$top/bin/$1" <<END
#!/bin/sh
exec $folder/gcc/bin/$triplet-$2 --sysroot=/ -idirafter /usr/include/$multiarch \\
    -B/usr/lib/$multiarch "\$@"
END
    chmod +x "$top/bin/$1"
}

[[ $# -eq 1 && $1 != -* ]] || die "usage: tools.sh FOLDER"
[ "$(uname -m)" = x86_64 ] || die "this works only on x86-64"
command -v micromamba >/dev/null || die "this needs micromamba, which is not in PATH"
folder=$(realpath -ms "$1")
top=${DESTDIR:-}$folder
[[ $folder != *[^[:alnum:]/._+@-]* ]] ||
    die "GCC cannot run from a path with spaces or special characters: $folder"
[[ ! -e $top && ! -L $top ]] || die "$top exists already. Remove it, or name another folder."
mkdir -p "$(dirname "$top")"
mkdir "$top"
trap 'rm -rf --one-file-system "$top"' EXIT

environment_create gcc {gcc,gxx}"_impl_linux-64=$(version GCC)"
environment_create cmake "cmake=$(version CMake)"
environment_create node "nodejs=$(version Node.js)"

# conda-forge's GCC gives every program a run path into its own directory. Only the sanitizers
# need that. All other programs must run on the system's libraries, so that they can be packaged.
specs=("$top/gcc/lib/gcc/$triplet"/*/specs)
sed -i 's/%{!static:-rpath /%{fsanitize=*:-rpath /' "${specs[@]}"
printf '\n*link:\n+ -rpath-link /usr/lib/%s\n\n' $multiarch >>"${specs[0]}"

mkdir "$top/bin"
for name in cc gcc; do compiler_add $name gcc; done
for name in c++ g++; do compiler_add $name g++; done
for name in gcc-ar gcc-nm gcc-ranlib gcov; do
    ln -s "../gcc/bin/$triplet-$name" "$top/bin/$name"
done
ln -s ../cmake/bin/{cmake,ctest} ../node/bin/{node,npm,npx} "$top/bin"
trap - EXIT
echo "export PATH=$folder/bin:\$PATH"
