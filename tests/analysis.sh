#!/usr/bin/env bash
# ./run lint [deep] and ./run coverage.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

case $* in
lint | "lint deep")
    # In a tree of its own, because tests may be running in build-asan/.
    cmake --preset address -B build-lint >/dev/null
    /usr/bin/python3 -B tests/lint/lint.py build-lint "${@:2}"
    ;;
coverage)
    ./run build coverage
    find build-coverage -name '*.gcda' -delete
    ctest --test-dir build-coverage --output-on-failure -j "$(nproc)" \
        -R '^test_(raft|reservations|journal|fs|commit_note|sync_note|storage)'
    python3 tests/coverage.py build-coverage
    ;;
*) ./run help all >&2 && exit 64 ;;
esac
