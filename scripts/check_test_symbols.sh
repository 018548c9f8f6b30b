#!/usr/bin/env bash
# Refuses unit tests that define a global function: it would replace the real one for every test
# that shares their program.
#
# usage: scripts/check_test_symbols.sh OBJECT...
set -euo pipefail

found=$(nm --print-file-name --extern-only --defined-only "$@" |
    awk '$2 == "T" && $3 !~ /^fuzz_target_/ { sub(/\.o:.*/, "", $1); sub(/.*\.dir\//, "", $1)
        if (!seen[$1]++) print $1 " defines the global function " $3 }')
if [ -n "$found" ]; then
    printf '%s\n' "$found" "Make it static, or add the test to tests/standalone.txt." >&2
    exit 1
fi
