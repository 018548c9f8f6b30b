#!/usr/bin/python3
# takes: 5 s
"""`quorate configure` and `quorate ready`. packaging/deployment_test.py runs a cluster on them."""
import json
import stat

import e2e_path  # noqa: F401
from harness import QUORATE, Serve, case, contains, equal, expect, main, new_directory, run


def quorate(directory, *words, code=0):
    got, out, err = run([QUORATE, *words], cwd=directory)
    equal(got, code, f"{words}: {out}{err}")
    return out + err


def contents(directory):
    return {str(path.relative_to(directory)): path.read_bytes()
            for path in directory.rglob("*") if path.is_file()}


def settings(directory, host):
    """As a node reads them, with the host's directory in the place of /etc/quorate."""
    own = directory / "hosts" / host
    moved = new_directory() / "quorate.conf"
    moved.write_text((own / "quorate.conf").read_text().replace("/etc/quorate", str(own)))
    return quorate(directory, "serve", "--config", moved, "--print-config")


@case("each host gets settings that a node accepts, and only the owner can read the secrets")
def writes():
    directory = new_directory()
    hosts = ("127.0.0.2", "127.0.0.3", "::1")
    written = json.loads(quorate(directory, "configure", *hosts, "-o", "json"))["written"]
    expect({"./certs/ca.crt", "./admin.password", "./hosts/::1"} <= set(written), written)
    for host in hosts:
        contains(settings(directory, host), "cluster = 127.0.0.2:7482,127.0.0.3:7482,[::1]:7482")
        equal(sorted(contents(directory / "hosts" / host)),
              ["admin.password", "ca.crt", "node.crt", "node.key", "quorate.conf"])
    for path in directory.rglob("*"):
        if path.is_dir() or path.suffix in (".key", ".password"):
            equal(stat.S_IMODE(path.stat().st_mode) & 0o077, 0, str(path))
    quorate(directory, "configure", "127.0.0.4", "--add")
    contains(settings(directory, "127.0.0.4"), "await-invite = true")
    equal(len({text for name, text in contents(directory).items() if "password" in name}), 1)


@case("a host's files are replaced only with --force, and the keys and the password never")
def keeps():
    directory = new_directory()
    quorate(directory, "configure", "db1")
    before = contents(directory)
    (directory / "hosts/db1/quorate.conf").write_text("zone = mine\n")
    edited = contents(directory)
    contains(quorate(directory, "configure", "db2", "db1", code=1),
             "hosts/db1 exists; --force replaces it")
    contains(quorate(directory, "configure", "db2", code=1), "--add adds to that cluster")
    equal(contents(directory), edited)
    quorate(directory, "configure", "db1", "--force")
    equal(contents(directory), before)


@case("bad hosts, and --add without the cluster's files, are refused before anything is written")
def refuses():
    directory = new_directory()
    for host in ("db1:7482", "db1,db2", "../db1", "*.example", "ca", "", "a\nzone = b", "d" * 300):
        contains(quorate(directory, "configure", "db0", host, code=2), "is not a DNS name")
    contains(quorate(directory, "configure", "db1", "DB1", code=2), "is named twice")
    contains(quorate(directory, "configure", "db4", "--add", code=1), "--add needs the cluster's")
    equal(list(directory.iterdir()), [])


@case("a certificate of an earlier CA is not given to a host")
def stale_certificate():
    directory = new_directory()
    quorate(directory, "cert", "ca")
    quorate(directory, "cert", "node", "db1")
    quorate(directory, "cert", "ca", "--force")
    contains(quorate(directory, "configure", "db1", code=1), "quorate cert node db1 --force")
    expect(not (directory / "hosts").exists())


@case("ready waits for every listed node, and names the one that is not ready")
def ready():
    with Serve(2, ["--shards", "1"]) as cluster:
        urls = f"http://127.0.0.1:{cluster.http(1)},redis://127.0.0.1:{cluster.resp(2)}"
        cluster.start(1)
        contains(quorate(None, "ready", "--url", urls, "--wait-s", 1, code=1), str(cluster.http(1)))
        cluster.start(2)
        contains(quorate(None, "ready", "--url", urls, "--wait-s", 50), "2 nodes are ready")
        cluster.processes[2].kill()
        quorate(None, "ready", "--url", urls, "--wait-s", 0, code=1)


if __name__ == "__main__":
    main()
