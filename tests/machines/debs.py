"""The Debian package of a program that is already built. packaging/debian makes it as it does for
`make deb`, except that nothing is compiled. tests/e2e/packaging/package_test.py covers that
build."""
import hashlib
import pathlib
import shutil

from images import cached
from harness import QUORATE, ROOT, need, new_directory
from helpers.hosts import do

LIMIT_S = 900
CHANGELOG = """quorate ({version}) unstable; urgency=medium

  * A package for tests.

 -- Quorate maintainers <maintainers@quorate.invalid>  Thu, 01 Jan 2015 00:00:00 +0000
"""
# A later recipe replaces that of debian/rules. Guests unpack an uncompressed package sooner.
RULES = """
override_dh_auto_configure override_dh_auto_build override_dh_dwz:
\ttrue
override_dh_auto_install:
\tinstall -D $(PROGRAM) debian/tmp/usr/bin/quorate
\tcd debian/tmp/usr && mkdir -p share/man/man1 share/bash-completion share/fish
\t$(PROGRAM) manual > debian/tmp/usr/share/man/man1/quorate.1
override_dh_builddeb:
\tdh_builddeb -- -Znone
"""
SOURCES = ("ARCHITECTURE.md", "CHANGELOG.md", "CHANGELOG-OLD.md", "SECURITY.md", "docs",
           "examples", "packaging", "scripts")


def _build(program, version, tree, folder):
    shutil.copytree(tree / "packaging" / "debian", tree / "debian")
    control = (tree / "debian" / "control.in").read_text().split("\n\nPackage: libquorate")[0]
    (tree / "debian" / "control").write_text(
        control.replace("@MAINTAINER@", "Quorate maintainers <maintainers@quorate.invalid>")
        .replace(", @BUILD_DEPENDS@", "") + "\n")
    (tree / "debian" / "changelog").write_text(CHANGELOG.format(version=version))
    with open(tree / "debian" / "rules", "a") as rules:
        rules.write(RULES)
    need("dh")
    do("dpkg-buildpackage", "--build=binary", "--no-sign", "--no-pre-clean", cwd=tree,
       env={"PROGRAM": str(program), "DEB_BUILD_OPTIONS": "noautodbgsym"}, limit_s=LIMIT_S)
    shutil.move(next(tree.parent.glob("quorate_*.deb")), folder)


def package(program=QUORATE, commit=None):
    """The package with this checkout's unit, settings and scripts, or with those of `commit`.
    The checkout's package has a later version than a release with the same number."""
    program = pathlib.Path(program).resolve()
    version = do(program, "--version").split()[1] + ("" if commit else "+checkout")
    files = [] if commit else sorted(path for path in (ROOT / "packaging").rglob("*")
                                     if path.is_file())
    key = [commit, RULES, *(hashlib.sha256(path.read_bytes()).digest()
                            for path in (program, *files))]

    def make(folder):
        tree = new_directory() / "source"
        tree.mkdir()
        if commit:
            present = do("git", "ls-tree", "--name-only", commit, *SOURCES, cwd=ROOT).split()
            do("sh", "-c", 'git archive "$@" | tar -x -C "$0"', tree, commit, *present, cwd=ROOT)
        else:
            do("cp", "-a", *SOURCES, tree, cwd=ROOT)
        _build(program, version, tree, folder)

    return next(cached("package", key, make).glob("*.deb"))
