#!/bin/sh
# man.sh PAGE.md: writes the manual page violin-PAGE(7) to standard output, with Debian's lowdown.
#
# The page's title and first paragraph become NAME and DESCRIPTION. Links to other pages become their manual
# pages: a link that begins with a capital letter is the page's title, another one is a word of the sentence.
# Comments are for the test of the examples, and are left out.
# lowdown puts every table cell into a text block, which man(1) then indents and spreads evenly. Short cells are
# written plainly instead, so that the last column gets the room.
set -e
name=violin-$(basename "$1" .md)
awk -v name="$name" '
    NR == 1 { sub(/^# /, ""); print "# NAME\n\n" name " - " tolower(substr($0, 1, 1)) substr($0, 2) "\n\n# DESCRIPTION"; next }
    /^```/ { code = !code }
    !code && /^<!--/ { comment = 1 }
    comment { comment = !/-->$/; next }
    !code { sub(/^##/, "#") }
    { print }' "$1" |
    sed -z -E -e 's,\]\(\.\./(doc|reference)/,](,g' \
        -e 's,\[[A-Z][^]]*\]\(([a-z-]+)\.md(#[^)]*)?\),**violin-\1**(7),g' \
        -e 's,\[([^]]*)\]\(([a-z-]+)\.md(#[^)]*)?\),\1 (see **violin-\2**(7)),g' -e 's,\[([^]]*)\]\([.#][^)]*\),\1,g' |
    lowdown -s -tman --parse-no-metadata -M "title=$name" -M section=7 -M source=violin -M volume=Violin |
    sed 's/\\fC/\\fB/g' | awk '
    /^\.TS/ { table = 1; print; next }
    /^\.TE/ { table = 0; print; next }
    !table && /^\.S[HS]$/ { head = $0; getline; print head " " $0; next }
    !table { print; next }
    /^tab\(/ { print "tab(|);"; next }
    /^l.*\.$/ { sub(/l\.$/, "lx."); print; next }
    /^lb/ { print; next }
    /^T\{$/ { row = ""; cell = ""; next }
    /^T\}\|T\{$/ { row = row field(cell, 0) "|"; cell = ""; next }
    /^T\}$/ { print row field(cell, 1); next }
    { cell = cell (cell == "" ? "" : "\n") $0 }
    function field(text, last) {
        return !last && length(text) <= 36 && text !~ /\n/ ? text : "T{\n.in 0\n.ad l\n.nh\n" text "\nT}"
    }'
