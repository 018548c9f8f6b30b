#!/usr/bin/env bash
# Builds and checks the web console in console/.
#
# usage: scripts/console.sh bundle FILE.c   bundles it into a C source file; CMake calls this
#        scripts/console.sh install [dev]   fetches the npm packages; dev: those of checks and tests
#        scripts/console.sh check           type-checks and lints the sources and the tests
#        scripts/console.sh format          formats them
#
# npm runs only when console/node_modules does not match the lock file.
set -euo pipefail
cd "$(dirname "$0")/../console"

fail() {
    echo "quorate: cannot build the web console: $1" >&2
    echo "quorate: to build without it, set QUORATE_CONSOLE=OFF in the environment" >&2
    exit 1
}

# install build|dev
install() {
    local lock stamp=node_modules/.installed omit=(--omit=dev)
    command -v node >/dev/null || fail "Node.js 18 or newer is not installed"
    lock=$(sha256sum <package-lock.json)
    if [ -f "$stamp" ] && grep -qxF -e "dev $lock" -e "$1 $lock" "$stamp"; then
        return
    fi
    command -v npm >/dev/null || fail "npm is not installed"
    [ "$1" = build ] || omit=(--include=dev)
    npm ci "${omit[@]}" --ignore-scripts --prefer-offline --no-audit --no-fund >&2 ||
        fail "npm could not fetch the packages of console/package-lock.json"
    echo "$1 $lock" >"$stamp"
}

# Builds of several presets share node_modules, which npm ci replaces.
exec 9<package-lock.json
flock 9

case "${1:-} ${2:-}" in
    "bundle /"*)
        install build
        node embed.js "$2"
        ;;
    "install ") install build ;;
    "install dev") install dev ;;
    "check ")
        install dev
        node_modules/.bin/tsc --project .
        node_modules/.bin/biome ci --colors=off --error-on-warnings .
        ;;
    "format ")
        install dev
        node_modules/.bin/biome check --colors=off --write .
        ;;
    *)
        sed -n '2,9s/^# \{0,1\}//p' ../scripts/console.sh >&2
        exit 2
        ;;
esac
