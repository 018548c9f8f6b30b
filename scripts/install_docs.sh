#!/usr/bin/env bash
# Installs the manual and its examples for readers who have no checkout. Commands name the installed
# program, links follow the new layout, and links into the source become plain text. Lines between
# "<!-- checkout only -->" and "<!-- end -->" are left out.
#
# usage: scripts/install_docs.sh DIRECTORY     which will be /usr/share/doc/quorate
set -euo pipefail

mkdir -p "${1:?usage: scripts/install_docs.sh DIRECTORY}/examples"
target=$(realpath "$1")
cd "$(dirname "$0")/.."

cp -r docs/. ARCHITECTURE.md CHANGELOG.md CHANGELOG-OLD.md SECURITY.md "$target"
cp -rL examples/. packaging/helm packaging/*.{cfg,conf,env,json,service,sysusers,timer,yaml,yml} \
    "$target/examples"
sed -i '/^PATH=.*build\/release/d' "$target"/examples/*/*.sh
sed -i -E -e '/^  build:$/,/^    dockerfile:/d' -e 's# packaging/# #' \
    -e 's#([ (])docs/#\1/usr/share/doc/quorate/#' "$target"/examples/*.*

find "$target" -name '*.md' -exec sed -i -E \
    -e '/^<!-- checkout only -->$/,/^<!-- end -->$/d' \
    -e 's#build/release/quorate#quorate#g' \
    -e 's#([` ])(packaging|examples)/#\1/usr/share/doc/quorate/examples/#g' \
    -e 's#\]\(docs/#](#g' \
    -e 's#\]\(\.\./\.\./(packaging|examples)/#](../examples/#g' \
    -e 's#\]\(((\.\./)*)\.\./(ARCHITECTURE|CHANGELOG|CHANGELOG-OLD|SECURITY)\.md#](\1\3.md#g' \
    -e 's#\[([^][]*)\]\((\.\./\.\./|src/|CONTRIBUTING\.md)[^)]*\)#\1#g' \
    {} +
