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

# Object files stay, so a second build compiles only what changed. CMake's cache goes, because it
# would keep the compiler flags of the first.
source=build/deb/source
mkdir -p "$source"
rm -f build/deb/*.{deb,buildinfo,changes} "$source/obj/CMakeCache.txt"
find "$source" -mindepth 1 -maxdepth 1 ! -name obj -exec rm -rf {} +
for entry in CMakeLists.txt ./*.md console docs examples include packaging scripts sim src; do
    [ ! -e "$entry" ] || cp -a "$entry" "$source"
done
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
