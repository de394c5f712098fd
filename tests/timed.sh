# shellcheck shell=bash
# timed.sh: is sourced by the scripts whose stages take minutes.

# Runs a stage, and prints its result and its time. `set -e` does not apply inside a shell function.
timed() { # NAME COMMAND...
    local begin=$SECONDS status=0 result=passed
    "${@:2}" || status=$? result=FAILED
    echo "== $1: $result after $((SECONDS - begin)) s" >&2
    return "$status"
}

# Replaces this shell with COMMAND, which then gets only the processor time that the tests leave.
# With autogroup scheduling, nice compares processes of one session only, and every test node has a
# session of its own. So COMMAND gets a new session, and that session gets the low priority too.
idle_exec() { # COMMAND...
    exec setsid sh -c '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec nice -n 19 "$@"' sh "$@"
}
