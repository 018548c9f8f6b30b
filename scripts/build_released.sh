#!/usr/bin/env bash
# Builds `quorate` of a release from the git history for the upgrade tests, and prints its path.
# Does nothing when it is built already, or when QUORATE_RELEASED_BIN (for 0.1.0) or
# QUORATE_RELEASED_0_N_BIN names a ready one.
#
# usage: scripts/build_released.sh [0.1.0|...|0.7.0]      JOBS=n limits the parallel jobs
set -euo pipefail
cd "$(dirname "$0")/.."

release=${1:-0.1.0}
case $release in
0.1.0) commit=8b5f64f5 variable=QUORATE_RELEASED_BIN ;;
0.2.0) commit=a1e78c2e variable=QUORATE_RELEASED_0_2_BIN ;;
0.3.0) commit=a401d7c0 variable=QUORATE_RELEASED_0_3_BIN ;;
0.4.0) commit=007f911b variable=QUORATE_RELEASED_0_4_BIN ;;
0.5.0) commit=c4244a3e variable=QUORATE_RELEASED_0_5_BIN ;;
0.6.0) commit=44e5c4ca variable=QUORATE_RELEASED_0_6_BIN ;;
0.7.0) commit=22a8f1ce variable=QUORATE_RELEASED_0_7_BIN ;;
*)
    echo "there is no release $release" >&2
    exit 2
    ;;
esac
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
    sed -i 's/ -Werror -g / /; s/:-Werror> -g$/:-Werror>/' "$tree/source/CMakeLists.txt"
    export CCACHE_DISABLE=1 # It is built only once.
    cmake -S "$tree/source" -B "$tree/build" -G Ninja -DCMAKE_C_FLAGS="-O0 -w -pipe" \
        -DQUORATE_TESTS=OFF -DCMAKE_BUILD_TYPE=None -DQUORATE_CONSOLE=OFF -Wno-dev >&2
    cmake --build "$tree/build" --parallel "${JOBS:-$(nproc)}" --target quorate >&2
    mv "$tree/build/quorate" "$tree/quorate"
    rm -rf "$tree/source" "$tree/build"
fi
echo "$tree/quorate"
