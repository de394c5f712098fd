#!/usr/bin/env bash
# portable.sh PATH...: fails if a program or library in these files or folders would depend on the
# compiler that built it. It must have no run path outside its own tree, and must need no newer
# version of GCC's runtime libraries than Debian 12 has.
set -euo pipefail
declare -A NEWEST=([GLIBCXX]=3.4.30 [CXXABI]=1.3.13 [GCC]=12.0.0)
checked=0 status=0

problem() {
    echo "portable.sh: $file $*" >&2
    status=1
}

while IFS= read -r -d '' file; do
    cmp -s -n 4 "$file" <(printf '\177ELF') || continue
    checked=$((checked + 1))
    listing=$(LC_ALL=C readelf --wide --dynamic --version-info "$file")
    while read -r library version; do
        printf '%s\n' "$version" "${NEWEST[$library]}" | sort -CV ||
            problem "needs ${library}_$version, but Debian 12 ends at ${NEWEST[$library]}"
    done < <(sed -nE 's/.* Name: (GLIBCXX|CXXABI|GCC)_([0-9.]+) .*/\1 \2/p' <<<"$listing")
    while read -r path; do
        [[ $path == \$ORIGIN* ]] || problem "has the run path $path"
    done < <(sed -nE 's/.*Library r(un)?path: \[(.*)\]/\2/p' <<<"$listing" | tr : '\n')
done < <(find "$@" -type f -print0)
[ "$checked" -gt 0 ] || file=$* problem "has no program or library"
exit "$status"
