#!/usr/bin/env bash
# tools-check.sh TOOL...: fails if a tool is missing, or older than tools.txt says, and names all
# such tools. A TOOL is cmake, cc, c++ or node. ./run and pip call this first.
set -euo pipefail
table=$(dirname "${BASH_SOURCE[0]}")/tools.txt
problems=()

tool_check() { # NAME COMMAND OPTION...: with these options, the command prints its version
    local minimum found command
    read -ra command <<<"$2" # CC="ccache gcc"
    minimum=$(awk -v name="$1" '$1 == name {print $2}' "$table")
    found=$("${command[@]}" "${@:3}" 2>/dev/null |
        awk 'NR == 1 {sub(/^[^0-9]*/, ""); print}') || true
    if [ -z "$found" ]; then
        problems+=("$1 $minimum or later (found no $2)")
    elif ! printf '%s\n' "$minimum" "$found" | sort -CV; then
        problems+=("$1 $minimum or later (found $found at $(command -v "${command[0]}"))")
    fi
}

compiler_check() { # COMMAND
    local name=GCC
    [[ $($1 --version 2>/dev/null) != *"clang version"* ]] || name=clang
    tool_check $name "$1" -dumpfullversion -dumpversion # clang knows only the second
}

for tool; do
    case $tool in
    cmake) tool_check CMake cmake --version ;;
    cc) compiler_check "${CC:-cc}" ;;
    c++) compiler_check "${CXX:-c++}" ;;
    node) tool_check Node.js node --version ;;
    *) echo "usage: tools-check.sh cmake|cc|c++|node..." >&2 && exit 64 ;;
    esac
done
[ ${#problems[@]} -gt 0 ] || exit 0
{
    echo "Drax needs these tools:"
    printf '  %s\n' "${problems[@]}"
    echo 'docs/reference/INSTALL.md says how to get them, under "The tools".'
} >&2
exit 1
