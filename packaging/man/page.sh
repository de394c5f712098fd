#!/bin/sh
# page.sh NAME VERSION [PROGRAM]: prints the manual page NAME of pages.txt.
# It is made of a page of docs/ and of the program's --help, so that there is one text, not two.
set -eu
name=$1 version=$2 program=${3:-}
here=$(dirname "$0")
row=$(grep "^$name " "$here/pages.txt")
read -r _ section document summary <<END
$row
END
[ -z "$program" ] || help=$("$program" --help)

{
    printf '# NAME\n\n%s - %s\n\n' "$name" "$summary"
    [ -z "$program" ] || printf '# SYNOPSIS\n\n~~~\n%s\n~~~\n\n' "$help"
    awk -v name="$name" -f "$here/document.awk" "$here/pages.txt" "$here/../../docs/$document"
} | lowdown -s -Tman --out-no-smarty --parse-no-autolink --parse-no-super \
    -M "title=$name" -M "section=$section" -M "volume=Drax" -M "source=Drax $version" \
    -M "date=$(date -u -d "@${SOURCE_DATE_EPOCH:-$(date +%s)}" +%F)"
