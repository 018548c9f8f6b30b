#!/usr/bin/env bash
# Says how long the first build of `quorate` will take. Prints nothing once it is built.
set -euo pipefail
cd "$(dirname "$0")/.."

[ ! -x build/release/quorate ] || exit 0
files=$(find src -name '*.c' | wc -l)
jobs=${JOBS:-$(nproc)}

# minutes MS: the whole build, rounded up, if a file takes that many milliseconds of CPU time.
minutes() {
    echo $(((files * $1 / jobs + 59999) / 60000))
}

# The times of a fast and of a slow machine, with the link included.
fast=$(minutes 100)
slow=$(minutes 400)
if [ "$slow" -gt "$fast" ]; then
    duration="$fast to $slow minutes"
else
    duration="about a minute"
    [ "$slow" -eq 1 ] || duration="about $slow minutes"
fi
echo "quorate: the first build compiles $files files, $jobs at a time, and takes $duration." >&2
echo "quorate: missing packages are installed first. Later builds compile only what changed." >&2
