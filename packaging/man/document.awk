# A page of docs/ as a manual page wants it: without comments and links, and with lists in place of
# tables, which are wider than a terminal.

/^<!--/ { hidden = 1 }
hidden { hidden = !/-->/; next }
/^```/ { code = !code }
code { print; next }

NR == 1 { print "# DESCRIPTION"; next }
/^##? / { sub(/^#+/, "\n#"); print toupper($0); next }

{
    while (match($0, /\[[^][]*\]\([^()]*\)/)) {
        text = substr($0, RSTART + 1, RLENGTH)
        sub(/\].*/, "", text)
        $0 = substr($0, 1, RSTART - 1) text substr($0, RSTART + RLENGTH)
    }
}

!/^\|/ { row = 0; print; next }
++row == 1 { split($0, heads, / *\| */) }
row > 2 {
    last = split($0, cells, / *\| */) - 1
    text = cells[last]
    for (i = 3; i < last; i++)
        if (cells[i] != "")
            text = text " (" heads[i] ": " cells[i] ")"
    printf "%s\n: %s\n\n", cells[2], text
}
