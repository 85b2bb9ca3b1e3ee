#!/bin/bash
# progress.sh MAKE GOAL...: runs that build, and says how far it is instead of naming each file. Warnings and errors are shown.
set -o pipefail
step='  (CC|LINK|AR) ' # as the Makefile announces one
total=$("$@" -n 2>/dev/null | grep -cE "^echo '$step")

# A terminal's line is written over. A log gets a line for each tenth.
show() {
    local line made=0 shown=0 percent
    while IFS= read -r line; do
        if ! [[ $line =~ ^$step ]]; then
            printf '%s\n' "$line"
            continue
        fi

        made=$((made + 1))
        percent=$((made < total ? 100 * made / total : 100))
        if [ -t 1 ]; then
            printf 'Building: %3d %% (%d of %d files)\r' "$percent" "$made" "$total"
        elif [ $((percent / 10)) -gt "$shown" ]; then
            shown=$((percent / 10))
            echo "Building: $percent % ($made of $total files)"
        fi
    done
    if [ -t 1 ] && [ "$made" -gt 0 ]; then echo; fi
}

"$@" | show
