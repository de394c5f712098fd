#!/usr/bin/env bash
# ./run package, ./run dist and ./run wheel. With `test`, the result is also tried.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

tests=(/usr/bin/python3 -B -m unittest discover -v -s)
case $* in
package) packaging/build.sh build/packages ;;
dist)
    ./run build release --target all drax_launcher
    python3 -B packaging/archive/build.py build build/dist
    ;;
wheel)
    ./run build
    rm -f build/wheel/drax-*.whl # of an earlier release
    DRAX_BUILD=$PWD/build /usr/bin/python3 -m pip wheel --no-build-isolation --no-deps --no-index \
        -w build/wheel ./bindings/python
    ;;
"package test")
    ./run package
    ./run dist # the archive is tried on the same emulated machines
    ./run wheel # and the wheel in a clean root
    DRAX_PACKAGES=$PWD/build/packages DRAX_DIST=$PWD/build/dist DRAX_WHEEL=$PWD/build/wheel \
        PYTHONPATH=$PWD/tests/support:$PWD/tests/cluster "${tests[@]}" tests/package
    ;;
"dist test")
    ./run dist
    # Whatever the tests leave running ends with these namespaces.
    DRAX_DIST=$PWD/build/dist unshare --net --pid --fork --kill-child --mount-proc \
        "${tests[@]}" tests/install -p 'dist_*.py'
    ;;
"wheel test")
    ./run wheel
    DRAX_BIN=$PWD/build/bin PYTHONPATH=$PWD/tests/support:$PWD/tests/cluster \
        "${tests[@]}" tests/bindings -p check_wheel.py
    ;;
*) ./run help all >&2 && exit 64 ;;
esac
