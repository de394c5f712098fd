#!/bin/sh
# page.sh PROGRAM SECTION SUMMARY DOCUMENT...: prints the manual page of a program that is built.
# It is made of the program's --help and of pages of docs/, so that there is one text, not two.
set -eu
program=$1 section=$2 summary=$3
name=$(basename "$program")
shift 3
help=$("$program" --help)

{
    printf '# NAME\n\n%s - %s\n\n# SYNOPSIS\n\n~~~\n%s\n~~~\n\n' "$name" "$summary" "$help"
    awk -f "$(dirname "$0")/document.awk" "$@"
    printf '\n# SEE ALSO\n\n**draxd**(8), **drax-cli**(1), **drax-etcd**(8), **drax-web**(8)\n'
} | lowdown -s -Tman --out-no-smarty --parse-no-autolink --parse-no-super \
    -M "title=$name" -M "section=$section" -M "volume=Drax" \
    -M "source=Drax $("$program" --version | sed 's/.* //')" \
    -M "date=$(date -u -d "@${SOURCE_DATE_EPOCH:-$(date +%s)}" +%F)"
