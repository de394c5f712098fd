# shellcheck shell=bash
# timed.sh: is sourced by the scripts whose stages take minutes.

# Runs a stage, and prints its result and its time. `set -e` does not apply inside a shell function.
timed() { # NAME COMMAND...
    local begin=$SECONDS status=0 result=passed
    "${@:2}" || status=$? result=FAILED
    echo "== $1: $result after $((SECONDS - begin)) s" >&2
    return "$status"
}
