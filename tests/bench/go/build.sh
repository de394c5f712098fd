#!/usr/bin/env bash
# build.sh FOLDER: etcdload and zkload into FOLDER, from Debian's packages alone.
set -euo pipefail
out=$(realpath -m "$1")
rm -rf "${out:?}/src"
mkdir -p "$out/src/drax/tests/bench"
cp -r "$(dirname "${BASH_SOURCE[0]}")" "$out/src/drax/tests/bench/go"
GO111MODULE=off GOPATH=$out:/usr/share/gocode GOCACHE=$out/cache GOBIN=$out go install drax/...
