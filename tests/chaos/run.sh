#!/usr/bin/env bash
# ./run chaos [SECONDS [etcd]] and ./run expensive [SECONDS [native|etcd]].
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

case $1-${3:-} in
chaos-) tests=(test_mixed) ;;
chaos-etcd) tests=(test_etcd_mixed) ;;
expensive-) tests=(test_expensive test_etcd_expensive test_embedded.Footprint) ;;
expensive-native) tests=(test_expensive) ;;
expensive-etcd) tests=(test_etcd_expensive) ;;
*) ./run help all >&2 && exit 64 ;;
esac

if [ "$1" = chaos ]; then
    ./run build address
    export DRAX_CHAOS_SECONDS=${2:-600} DRAX_BIN=$PWD/build-asan/bin
else
    ./run build try # optimized, because sanitizers would distort both memory and latency
    export DRAX_EXPENSIVE_SECONDS=${2:-60} DRAX_BIN=$PWD/build/bin
    export DRAX_MEMORY_LIMIT_SHIM=$PWD/build/libdrax_memory_limit.so
    cc -shared -fPIC -D_GNU_SOURCE tests/support/memory_limit.c -o "$DRAX_MEMORY_LIMIT_SHIM"
fi
export PYTHONPATH=$PWD/tests/support:$PWD/tests/cluster
cd tests/chaos
exec /usr/bin/python3 -B -m unittest -v "${tests[@]}"
