# Reads pages.txt and a page of docs/, and prints the text of the manual page `name`: without
# comments, with references to other manual pages in place of links, and with lists in place of
# tables, which are wider than a terminal.

function file_name(path) {
    sub(/[#)].*/, "", path)
    sub(/.*[(\/]/, "", path)
    return path
}

NR == FNR && (/^#/ || $1 == name) { next }
NR == FNR {
    page = "**" $1 "**(" $2 ")"
    references[file_name($3)] = " (see " $1 "(" $2 "))" # not bold, because a link may be in bold
    sub(/^.*\.md +/, "")
    see_also = see_also page "\n: " $0 "\n\n"
    next
}

END { printf "\n# SEE ALSO\n\n%s", see_also }

/^<!--/ { hidden = 1 }
hidden { hidden = !/-->/; next }
/^```/ { code = !code }
code { print; next }

FNR == 1 { print "# DESCRIPTION"; next }
/^##? / { sub(/^#+/, "\n#"); print toupper($0); next }

{
    while (match($0, /\[[^][]*\]\([^()]*\)/)) {
        split(substr($0, RSTART + 1, RLENGTH - 1), link, /\]/)
        text = link[1] references[file_name(link[2])]
        $0 = substr($0, 1, RSTART - 1) text substr($0, RSTART + RLENGTH)
    }
}

!/^\|/ { row = 0; print; next }
++row == 1 { split($0, heads, / *\| */) }
row > 2 {
    last = split($0, cells, / *\| */) - 1
    text = ""
    for (i = 3; i <= last; i++)
        if (cells[i] != "")
            text = text (text == "" ? "" : "  \n  ") (last > 3 ? heads[i] ": " : "") cells[i]
    printf "%s\n: %s\n\n", cells[2], text
}
