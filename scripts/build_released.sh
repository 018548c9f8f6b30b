#!/usr/bin/env bash
# Builds `quorate` of the previous release from the git history for the upgrade tests, and prints
# its path. Does nothing when it is built already, or when the variable below names a ready one.
#
# usage: scripts/build_released.sh      JOBS=n limits the parallel jobs
set -euo pipefail
cd "$(dirname "$0")/.."

# tests/e2e/helpers/released.py reads this line.
release=0.7.0 commit=22a8f1ce variable=QUORATE_RELEASED_0_7_BIN
if [ -n "${!variable:-}" ]; then
    echo "${!variable}"
    exit 0
fi

tree=$PWD/build/released-$release
mkdir -p build
exec 9>"$tree.lock"
flock 9

if [ ! -x "$tree/quorate" ]; then
    if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
        echo "commit $commit (release $release) is not in this clone:" \
            "run 'git fetch --unshallow', or set $variable" >&2
        exit 1
    fi
    rm -rf "$tree"
    mkdir -p "$tree/source"
    git archive "$commit" | tar -x -C "$tree/source"
    # Unoptimised and without debug information it compiles in a third of the time.
    sed -i 's/:-Werror> -g$/:-Werror>/' "$tree/source/CMakeLists.txt"
    export CCACHE_DISABLE=1 # It is built only once.
    cmake -S "$tree/source" -B "$tree/build" -G Ninja -DCMAKE_C_FLAGS="-O0 -w -pipe" \
        -DQUORATE_TESTS=OFF -DCMAKE_BUILD_TYPE=None -DQUORATE_CONSOLE=OFF -Wno-dev >&2
    cmake --build "$tree/build" --parallel "${JOBS:-$(nproc)}" --target quorate >&2
    mv "$tree/build/quorate" "$tree/quorate"
    rm -rf "$tree/source" "$tree/build"
fi
echo "$tree/quorate"
