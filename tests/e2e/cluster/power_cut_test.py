#!/usr/bin/python3
"""A node that starts before its names and files are there comes up by the packaged unit's rules."""
# takes: 5 s
import e2e_path  # noqa: F401
from harness import (QUORATE, ROOT, Process, Serve, Skip, case, contains, equal, expect, main, need,
                     new_directory, resp, run)
from helpers.tls_harness import NODE, Authority, TlsServe, context, replace

UNIT = dict(line.split("=", 1)
            for line in (ROOT / "packaging/quorate.service").read_text().split("\n")
            if "=" in line and not line.startswith("#"))
TRY_AGAIN = 7


def is_restarted(code):
    return code != 0 and str(code) not in UNIT["RestartPreventExitStatus"].split()


def expect_another_attempt(command, cause):
    code, _, err = run(command, limit_s=20)
    contains(err, cause)
    expect(is_restarted(code), f"the unit does not restart after exit code {code}: {err}")
    equal(code, TRY_AGAIN, err)
    equal(run([*command, "--check-config"], limit_s=20)[0], 2, "a check")


@case("only a wrong setting ends the unit's attempts")
def attempts():
    equal((UNIT["Restart"], UNIT["StartLimitIntervalSec"]), ("on-failure", "0"))
    with Serve(1) as one:
        for changes in ({"heartbeat_ms": 0}, {"listen": "127.0.0.1:99999"}, {"tls_key": "alone"}):
            code, _, err = run(one.command(1, **changes), limit_s=20)
            expect(code != 0 and not is_restarted(code), f"{changes}: {code} {err}")


@case("a node comes up once the name of its ports resolves")
def late_name():
    if run([need("unshare"), "--mount", "true"])[0] != 0:
        raise Skip("needs root: it makes mounts of its own")
    with Serve(1) as one:
        hosts, sources = one.directory / "hosts", one.directory / "nsswitch.conf"
        hosts.write_text("127.0.0.1 localhost\n")
        sources.write_text("hosts: files\n")  # No name server is asked.
        isolated = ["unshare", "--mount", "sh", "-ec", 'mount --bind "$1" /etc/hosts; '
                    'mount --bind "$2" /etc/nsswitch.conf; shift 2; exec "$@"',
                    "sh", hosts, sources]
        names = {"listen": f"db1.test:{one.resp(1)}", "http": f"db1.test:{one.http(1)}",
                 "peer": f"db1.test:{one.peer(1)}"}
        for flag, address in names.items():
            expect_another_attempt([*isolated, *one.command(1, cluster=None, **{flag: address})],
                                   f"{flag}: no such host: db1.test")
        hosts.write_text("127.0.0.1 localhost db1.test\n")
        one.processes[1] = Process([*isolated, *one.command(1, cluster=None, **names)],
                                   one.directory)
        one.wait_ready()
        equal(resp(one.resp(1), "PING"), "PONG")


@case("a node comes up once its certificate is there and valid, and its password file too")
def late_files():
    authority = Authority()
    cert, key = authority.pair("late")
    with TlsServe(1, context(authority.ca), authority.flags("late")) as one:
        expect_another_attempt(one.command(1), "No such file")
        authority.openssl("late", NODE, days=-1)
        expect_another_attempt(one.command(1), "expired")
        replace(cert, authority.pair("node")[0])
        expect_another_attempt(one.command(1), "is not the key")
        replace(key, authority.pair("node")[1])
        password = one.directory / "password"
        one.options += ["--admin-password-file", password]
        expect_another_attempt(one.command(1), "admin-password-file: ")
        password.write_text("long and random\n")
        one.start_all()


@case("the archiver's unit tries again while a password, TLS or key file is missing")
def late_archiver_files():
    unit = (ROOT / "packaging/quorate-archive.service").read_text()
    contains(unit, "\nRestartPreventExitStatus=2\n")
    directory = new_directory()
    missing = str(directory / "missing")
    with Serve(1) as one:
        backup = [QUORATE, "backup", directory / "archive", "--http", f"127.0.0.1:{one.http(1)}"]
        for variable in ("QUORATE_PASSWORD_FILE", "QUORATE_TLS_CA"):
            code, _, err = run([*backup, "--follow"], env={variable: missing})
            expect(code == TRY_AGAIN and missing in err, f"{code} {err}")
            equal(run(backup, env={variable: missing})[0], 2, "a single backup")
        equal(run([*backup, "--follow", "--encryption-key-file", missing])[0], 1)
        equal(run([*backup, "--follow", "--url", "nonsense://"])[0], 2)


@case("quorate dev does not wait for a file that is missing")
def dev_ends():
    with Serve(1) as one:
        code, out, err = run([QUORATE, "dev", "--nodes", 1, "--dir", one.directory / "dev",
                              "--base-port", one.base, "--", "--admin-password-file",
                              one.directory / "missing"], limit_s=30)
    expect(code != 0, out)
    contains(err, "No such file")


if __name__ == "__main__":
    main()
