#!/usr/bin/env bash
# ./run fuzz [SECONDS] and ./run fuzz-merge.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

./run build fuzz
[ "$1" != fuzz-merge ] || exec /usr/bin/python3 -B tests/fuzz/merge.py build-fuzz
# As many at a time as there are processors. Each prints one line.
basename -s .tar.xz tests/fuzz/corpus/* |
    xargs -P "$(nproc)" -I{} tests/fuzz/fuzz.sh build-fuzz {} -max_total_time="${2:-60}"
