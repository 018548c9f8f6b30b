#!/usr/bin/python3
"""The build finds packages and libraries under other distributions' names. apt is a stub, and the
libraries are empty files. It also needs no file that the container image's build lacks."""
import os
import re

import e2e_path  # noqa: F401
from harness import ROOT, case, contains, equal, expect, main, need, new_directory, run

LIBRARIES = ROOT / "scripts/libraries.cmake"


def write(path, text=""):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


def chosen(name, offered, installed=()):
    """`offered` maps each package to its library."""
    stubs = new_directory()
    write(stubs / "apt-cache", '#!/bin/bash\ncat "${0%/*}/$1/${!#}"\n')
    write(stubs / "dpkg-query", "#!/bin/sh\n" + "".join(f"echo 'ii |{p}|'\n" for p in installed))
    write(stubs / "policy/libllhttp-dev", "libllhttp-dev:\n  Candidate: (none)\n")
    for package, library in offered.items():
        write(stubs / "policy" / package, f"{package}:\n  Candidate: 1.0\n")
        write(stubs / "show" / package, f"Depends: libc6 (>= 2), {library} (= 1.0), libz-dev\n")
    code, out, err = run([ROOT / "scripts/install_deps.sh", name, "--list"],
                         env={"PATH": f"{stubs}:{os.environ['PATH']}"})
    equal(code, 0, err)
    return [package for package in out.split() if re.search("llhttp|rocksdb", package)]


@case("packages are chosen by what apt offers")
def packages():
    older = {"node-llhttp": "nodejs", "librocksdb-dev": "librocksdb8.9"}
    newer = {**older, "libllhttp-dev": "libllhttp9.3"}
    equal(chosen("build", older), ["librocksdb-dev", "node-llhttp"])
    equal(chosen("build", newer), ["librocksdb-dev", "libllhttp-dev"])
    equal(chosen("build", newer, ["node-llhttp"]), ["librocksdb-dev", "node-llhttp"])
    equal(chosen("runtime", older), ["librocksdb8.9"])
    equal(chosen("runtime", newer), ["librocksdb8.9", "libllhttp9.3"])


@case("CMake lists all that is missing, and then finds a shared Lua 5.1 beside a newer one")
def libraries():
    root = new_directory()
    write(root / "CMakeLists.txt", "cmake_minimum_required(VERSION 3.25)\nproject(p C)\n"
          f'include("{LIBRARIES}")\nmessage(STATUS "${{lua}}")\n')

    def configure():
        return run([need("cmake"), "-S", root, "-B", root / "b", f"-DCMAKE_FIND_ROOT_PATH={root}",
                    "-DCMAKE_FIND_ROOT_PATH_MODE_LIBRARY=ONLY",
                    "-DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY"],
                   limit_s=180, env={"PKG_CONFIG_LIBDIR": str(root), "PKG_CONFIG_PATH": ""})

    write(root / "usr/include/lua.h", "#define LUA_VERSION_NUM 504\n")
    code, _, err = configure()
    equal(code, 1)
    for part in ("rocksdb/c.h", "Lua 5.1 (", "install luabitop", "llhttp"):
        contains(err, part)

    for header, name in re.findall(r"^need\(\S+ \S+ (\S+) (\w+)", LIBRARIES.read_text(), re.M):
        write(root / "usr/include" / header)
        write(root / f"usr/lib/lib{name}.so")
    write(root / "usr/include/lua-5.1/lua.h", "#define LUA_VERSION_NUM\t501\n")
    write(root / "libllhttp.pc", "Name: llhttp\nDescription: mock\nVersion: 9.2\n")
    files = ("usr/lib/liblua-5.1.so", "usr/lib/lua/5.1/bit.so", "usr/local/lib/lua/5.1/cjson.so")
    for name in files:
        write(root / name)
    version = root / "usr/include/rocksdb/version.h"
    for major, minor, why in ((6, 11, "6.11 lacks functions"), (7, 7, "7.7 lacks functions"),
                              (8, 6, "the compactions of 8.6 can lose data")):
        write(version, f"#define ROCKSDB_MAJOR {major}\n#define ROCKSDB_MINOR {minor}\n")
        code, _, err = configure()
        equal(code, 1)
        contains(" ".join(err.split()), why)

    write(version, "#define ROCKSDB_MAJOR 8\n#define ROCKSDB_MINOR 10\n")
    code, out, err = configure()
    equal(code, 0, err)
    for name in files:
        contains(out, name)
    expect("--wrap" not in out)
    contains((root / "b/lua/lua5.1/lua.h").read_text(), "501")


@case("the files that .dockerignore admits configure the build, and are all its inputs")
def image_context():
    context = new_directory()
    for pattern in re.findall(r"^!(.*)", (ROOT / ".dockerignore").read_text(), re.M):
        paths = list(ROOT.glob(pattern))
        expect(paths, f"nothing matches {pattern}")
        for path in paths:
            link = context / path.relative_to(ROOT)
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(path)
    code, _, err = run([need("cmake"), "-S", context, "--preset", "release"], limit_s=180)
    equal(code, 0, err)
    build = context / "build/release"
    code, out, err = run([need("ninja"), "-C", build, "-t", "inputs", "quorate"])
    equal(code, 0, err)
    contains(out, f"{context}/src/server/main.c")
    equal([name for name in out.splitlines()
           if name.startswith(f"{context}/") and not name.startswith(str(build))
           and not os.path.exists(name)], [])


main()
