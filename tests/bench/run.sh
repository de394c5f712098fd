#!/usr/bin/env bash
# ./run bench: builds Drax, and runs bench.py on that build.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

[[ " $* " =~ \ (--saved|--help|-h)\  ]] || ./run build
export DRAX_BIN=$PWD/build/bin PYTHONPATH=$PWD/tests/support:$PWD/tests/cluster:$PWD/tests/chaos
PATH=$PATH:$PWD/build/programs/conda/bin # kube-apiserver, if ./run interop has installed it
exec /usr/bin/python3 -B tests/bench/bench.py "$@"
