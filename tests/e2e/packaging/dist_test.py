#!/usr/bin/python3
"""An archive of the release build and this system's libraries, in a root that has nothing else."""
import functools
import shutil

import e2e_path  # noqa: F401
from harness import ROOT, case, contains, equal, main, need, new_directory, run
from helpers.empty_root import EmptyRoot, check_client_library, check_cluster, check_licences, must


@functools.cache
def root():
    need("dpkg-query")
    directory = new_directory()
    must(ROOT / "scripts/dist.py", "--level=0", ROOT / "build/release/quorate", directory)
    return EmptyRoot(next(directory.glob("*.tar.gz")))


@case("the archive has its libraries' licences, and names their sources")
def licences():
    check_licences(root())


@case("its examples have the systemd units, and the files that those need")
def units():
    names = {"backup.env", *(path.name for path in (ROOT / "packaging").glob("quorate*"))}
    equal(names - {path.name for path in (root().home / "doc/examples").iterdir()}, set())


@case("its C examples build against its libquorate, and run")
def client_library():
    check_client_library(root())


@case("it runs a cluster with TLS, scripts, an encrypted backup on S3 and the console")
def cluster():
    check_cluster(root())


@case("it reads files in UTF-16")
def utf16():
    for encoding in ("utf-16", "utf-16-be"):
        root().write("utf16.conf", "").write_bytes("data-dir = /é\U0001f600\n".encode(encoding))
        contains(root().quorate("serve", "--print-config", "--config", "/utf16.conf"),
                 "/é\U0001f600")


@case("it runs beside the system's libraries without loading any of them")
def own_libraries():
    code, _, err = run([root().path / "bin/quorate", "version"], env={"LD_DEBUG": "libs"})
    equal(code, 0, err)
    loaded = [line for line in err.splitlines() if "calling init: /" in line]
    contains("".join(loaded), "librocksdb")
    equal([line for line in loaded if str(root().home) not in line], [])


@case("a launcher that was copied out of the archive says what to do")
def copied():
    code, _, err = run([shutil.copy(root().home / "bin/quorate", root().path / "tmp"), "version"])
    equal(code, 127)
    contains(err, "link to bin/quorate")


main()
