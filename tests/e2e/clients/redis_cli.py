"""redis-cli, fed line by line. usage: redis_cli.py alone|cluster PORT RESP PREFIX

Speaks as tests/e2e/client_programs.py wants it.
"""
import itertools
import os
import re
import subprocess
import sys
import time

mode, port, resp, prefix = sys.argv[1:]
COMMAND = ["redis-cli", "-p", port, f"-{resp}", *(["-c"] if mode == "cluster" else [])]
DONE = re.compile(rb"(-> Redirected.*\n)*OK\n")
tag = "{%s}" % prefix


def once(*words, stdin=None):
    done = subprocess.run([*COMMAND, *words], input=stdin, capture_output=True, timeout=20,
                          check=False)
    return done.stdout.strip()


def check(name, holds):
    print(f"check {name} {'ok' if holds else 'wrong'}", flush=True)


print("version", subprocess.run(["redis-cli", "--version"], capture_output=True, text=True,
                                check=True).stdout.strip(), flush=True)
check("values", once("SET", tag + "a", "one").endswith(b"OK") and once("GET", tag + "a") == b"one")
once("-x", "SET", tag + "bytes", stdin=bytes(range(256)))
check("binary", once("GET", tag + "bytes") == bytes(range(256)).strip())
lines = "".join(f"SET {tag}p{i} {i}\r\n" for i in range(100)).encode()
if mode == "cluster":  # --pipe sends everything to one node, which answers MOVED to no such client.
    lines = lines.replace(b"\r\n", b"\n")
    check("pipeline", once(stdin=lines).count(b"OK") == 100)
else:
    check("pipeline", b"errors: 0, replies: 100" in once("--pipe", stdin=lines))
replies = once(stdin=f"DEL {tag}t\nMULTI\nSET {tag}t 1\nINCR {tag}t\nEXEC\n".encode())
check("transaction", replies.split()[-2:] == [b"OK", b"2"])
check("scan", len(set(once("--scan", "--pattern", tag + "p*").split())) == 100)
once("SET", tag + "text", "abc")
check("errors", b"ERR value is not an integer" in once("INCR", tag + "text"))

cli = subprocess.Popen(COMMAND, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                       stderr=subprocess.STDOUT, bufsize=0)


def ask(line):
    """What it says to one command, which can be several lines. A line that redis-cli refuses by
    itself marks their end."""
    end = b"Invalid argument(s)\n"
    cli.stdin.write(f'{line}\n"\n'.encode())
    said = b""
    while not said.endswith(end):
        said += os.read(cli.stdout.fileno(), 4096) or sys.exit(f"redis-cli has ended: {said}")
    return said.removesuffix(end)


for number in itertools.count(1):
    said = ask(f"SET {prefix}:{number} {number}")
    if DONE.fullmatch(said):
        print(f"acked {number}", flush=True)
    else:
        print(f"failed {number} {said.decode()}".replace("\n", " "), flush=True)
    time.sleep(0.005)
