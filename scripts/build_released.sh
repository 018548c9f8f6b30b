#!/usr/bin/env bash
# Builds `quorate` of release 0.1.0 from the git history for the upgrade tests, and prints its path.
# Does nothing when it is built already, or when QUORATE_RELEASED_BIN names a ready one.
#
# usage: scripts/build_released.sh        JOBS=n limits the parallel jobs
set -euo pipefail
cd "$(dirname "$0")/.."

if [ -n "${QUORATE_RELEASED_BIN:-}" ]; then
    echo "$QUORATE_RELEASED_BIN"
    exit 0
fi

commit=8b5f64f5
tree=$PWD/build/released-0.1.0
mkdir -p build
exec 9>"$tree.lock"
flock 9

if [ ! -x "$tree/quorate" ]; then
    if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
        echo "commit $commit (release 0.1.0) is not in this clone: run 'git fetch --unshallow'," \
            "or set QUORATE_RELEASED_BIN" >&2
        exit 1
    fi
    rm -rf "$tree"
    mkdir -p "$tree/source"
    git archive "$commit" | tar -x -C "$tree/source"
    # Unoptimised and without debug information it compiles in a third of the time.
    sed -i 's/ -Werror -g / /' "$tree/source/CMakeLists.txt"
    cmake -S "$tree/source" -B "$tree/build" -G Ninja -DCMAKE_C_FLAGS=-O0 -DQUORATE_TESTS=OFF \
        -Wno-dev >&2
    cmake --build "$tree/build" --parallel "${JOBS:-$(nproc)}" --target quorate >&2
    mv "$tree/build/quorate" "$tree/quorate"
    rm -rf "$tree/source" "$tree/build"
fi
echo "$tree/quorate"
