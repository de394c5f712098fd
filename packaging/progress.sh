#!/usr/bin/env bash
# progress.sh LABEL COMMAND...: runs apt, CMake or CTest for ./run, and shows only its progress. If
# it fails, its other output follows. With RUN_VERBOSE=yes, all output appears at once.
set -uo pipefail
label=$1
shift
exec >&2
[ "${RUN_VERBOSE:-}" != yes ] || exec "$@"

shown=-1
progress_show() { # DONE TOTAL; a terminal has one line, and a log a line for each tenth
    local percent=$((100 * $1 / $2))
    if [ -t 2 ]; then
        printf '\r%s: %3d%%' "$label" "$percent"
    elif [ $((percent / 10)) -ne "$shown" ]; then
        shown=$((percent / 10))
        echo "$label: $percent%"
    fi
}

details=()
output_read() {
    local line apt_done=0 apt_steps=1
    while IFS= read -r line || [ -n "$line" ]; do
        if [[ $line =~ ^\[([0-9]+)/([1-9][0-9]*)\] ||
            $line =~ ^\ *([0-9]+)/([0-9]+)\ Test\ .*\ Passed\  ]]; then
            progress_show "${BASH_REMATCH[@]:1}"
        elif [[ $line =~ ^\[\ *([0-9]+)%\] ]]; then # make
            progress_show "${BASH_REMATCH[1]}" 100
        elif [[ $line =~ ^([0-9]+)\ upgraded,\ ([0-9]+)\ newly ]]; then
            apt_steps=$((2 * (BASH_REMATCH[1] + BASH_REMATCH[2])))
        elif [[ $line =~ ^(Unpacking|Setting\ up)\  && apt_done -lt apt_steps ]]; then
            progress_show $((++apt_done)) "$apt_steps"
        elif [[ $line == run:* ]]; then
            [ ! -t 2 ] || printf '\r\033[K'
            echo "$line"
        elif [[ ! $line =~ ^\ +Start\ +[0-9]+: ]]; then
            details+=("$line")
        fi
    done
}

trap : INT # Ctrl-C ends the command, and the failures so far still appear
progress_show 0 1
shopt -s lastpipe # so that `details` outlives the pipeline
"$@" 2>&1 | output_read
status=${PIPESTATUS[0]}
[ "$status" -ne 0 ] || progress_show 1 1
[ ! -t 2 ] || echo
[ "$status" -eq 0 ] || printf '%s\n' "${details[@]}" "$label has failed"
exit "$status"
