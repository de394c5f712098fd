#!/bin/sh
# check.sh PROGRAM BUILD_DIR: runs the check of one release, for ../v*/check-v*.sh.
#
# BUILD_DIR has the programs in bin/, and the libraries. Its sources are where its CMakeCache.txt
# says, or in DRAX_SOURCE. Needs cc, python3-zmq, python3-msgpack, python3-cffi, and the ports 27310
# to 27345 of 127.0.0.1. Writes only below TMPDIR. Prints what is wrong, then one last line; exits
# with 0 or 1.
PYTHONPATH=$(dirname "$(readlink -f "$0")")
export PYTHONPATH
for python in /usr/bin/python3 python3; do
    "$python" -c 'import cffi, msgpack, zmq' 2>/dev/null && exec "$python" -B "$1" "$2"
done
echo "FAILS: not tried: there is no python3 with cffi, msgpack and zmq"
exit 1
