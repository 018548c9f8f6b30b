#!/usr/bin/env bash
# Builds the Debian packages into build/deb, from a copy of the sources and packaging/debian.
#
# usage: scripts/deb.sh [OPTION OF dpkg-buildpackage...]
#        DEBFULLNAME and DEBEMAIL name the maintainer; DEB_BUILD_OPTIONS=noopt builds faster
set -euo pipefail
cd "$(dirname "$0")/.."

version=$(sed -n 's/^project(quorate VERSION \([0-9.]*\).*/\1/p' CMakeLists.txt)
maintainer="${DEBFULLNAME:-Quorate maintainers} <${DEBEMAIL:-maintainers@quorate.invalid}>"
date=$(git log -1 --format=%cD 2>/dev/null || date --rfc-email)
build_depends=$(scripts/install_deps.sh build --list | grep -vxE 'gcc|libc6-dev|make|ccache' |
    paste -sd,)

# debhelper changes HOME, where npm and ccache have their configuration and caches.
[ "${QUORATE_CONSOLE:-}" = OFF ] || scripts/console.sh install
CCACHE_DIR=$(ccache --get-config cache_dir)
export CCACHE_DIR

source=build/deb/source
rm -rf build/deb
mkdir -p "$source"
cp -a CMakeLists.txt ./*.md console docs examples include packaging scripts sim src "$source"
cp -rL packaging/debian "$source"

cd "$source"
control=$(<debian/control.in)
control=${control/@MAINTAINER@/"$maintainer"}
printf '%s\n' "${control/@BUILD_DEPENDS@/"$build_depends"}" >debian/control
cat >debian/changelog <<END
quorate ($version) unstable; urgency=medium

  * Release $version. CHANGELOG.md lists the changes.

 -- $maintainer  $date
END
dpkg-buildpackage --build=binary --no-sign --no-pre-clean "$@"
cd ../../..
ls build/deb/*.deb
