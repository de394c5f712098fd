#!/bin/sh
# check-v4.sh BUILD_DIR: does this build open what Drax 0.4.0 stored, and offer all that it offered?
# ../common/check.sh says what it needs.
[ $# = 1 ] || { echo "FAILS: usage: check-v4.sh BUILD_DIR"; exit 1; }
here=$(dirname "$(readlink -f "$0")")
exec "$here/../common/check.sh" "$here/check_v4.py" "$1"
