#!/usr/bin/env bash
# go.sh FOLDER FILE…: go vet, on Debian's packages. Paths are seen from the top.
#
# The files are copied into a GOPATH in FOLDER. Nothing is linked, so the headers stand for Drax.
set -euo pipefail
folder=$1
shift
rm -rf "${folder:?}/src"
mkdir -p "$folder/src/drax"
cp --parents "$@" "$folder/src/drax"
export GOGC=400 # the compiler needs a quarter less time
export CGO_LDFLAGS_ALLOW=-Wl,-z,now # go-dqlite has this flag
GO111MODULE=off GOPATH=$folder:/usr/share/gocode GOCACHE=$folder/cache PKG_CONFIG=true \
    CGO_CFLAGS="'-I$PWD/include'" CGO_LDFLAGS=-Wl,--unresolved-symbols=ignore-all go vet drax/...
