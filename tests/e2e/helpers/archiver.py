"""`quorate backup --follow` as a child process, and the commands that read its archive."""
import json
import re
import struct
import time

from harness import QUORATE, Process, equal, expect, new_directory, run, wait_until

LIMIT_S = 120
STARTED = re.compile("(resuming|taking the first base of) archive")


def now_ms():
    """A time that is later than everything before the call, and earlier than everything after."""
    time.sleep(0.002)
    now = int(time.time() * 1000)
    time.sleep(0.002)
    return now


def time_text(time_ms):
    seconds, ms = divmod(time_ms, 1000)
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(seconds)) + f".{ms:03}Z"


def url_of(cluster, node=1, scheme="http"):
    return {"QUORATE_URL": f"{scheme}://127.0.0.1:{cluster.http(node)}"}


def is_empty_segment(path):
    """Whether it holds only a link. Its LZ4 block begins with literals: a tag and a size."""
    if path.suffix != ".segment":
        return False
    contents = path.read_bytes()
    (body_size,), block = struct.unpack_from("<I", contents, 6), contents[22:]
    literals = block[1:] if block[0] < 0xF0 else block[1:].lstrip(b"\xff")[1:]
    return literals[:3] == b"\x7f" + struct.pack("<I", body_size - 5)[:2] and body_size < 1 << 16


class Archiver:
    """`env` names the cluster, the login and the storage. Within `with`, it has a base."""

    program = QUORATE

    def __init__(self, env, *flags, destination=None, key_flags=()):
        self.env, self.flags, self.key_flags = env, flags, key_flags
        self.destination = destination or new_directory() / "archive"
        self.process = None

    def __enter__(self):
        self.start()
        self.wait_for_message("following:")
        return self

    def __exit__(self, *ignored):
        self.process.kill()

    def start(self):
        self.process = Process([self.program, "backup", self.destination, "--follow", *self.flags,
                                *self.key_flags], new_directory(), "archiver", env=self.env)

    def stop(self):
        """SIGTERM kills an archiver that has not yet announced its start."""
        wait_until(lambda: STARTED.search(self.process.stderr()) or not self.process.is_running(),
                   LIMIT_S, "the archiver has started")
        equal(self.process.stop(limit_s=LIMIT_S), 0, self.process.stderr())

    def quorate(self, *words, code=0, env=None):
        """The output of a command, or its errors if it is meant to fail."""
        got, out, err = run([self.program, *words], LIMIT_S, env={**self.env, **(env or {})})
        equal(got, code, out + err)
        return err if code else out

    def backup(self, *flags, **options):
        return self.quorate("backup", self.destination, *flags, *self.key_flags, **options)

    def restore(self, at, *flags, **options):
        at = at if isinstance(at, str) else time_text(at)
        return self.quorate("restore", self.destination, "--at", at, *flags, *self.key_flags,
                            **options)

    def listing(self):
        return json.loads(self.backup("--list", "-o", "json"))

    def wait(self, predicate, what, limit_s=LIMIT_S):
        def holds():
            return predicate() or not self.process.is_running() or time.sleep(0.4)
        try:
            wait_until(holds, limit_s, what)
            expect(self.process.is_running(), "the archiver has ended")
        except AssertionError as failure:
            raise AssertionError(f"{failure}\n{self.process.stderr()[-3000:]}") from None

    def wait_for_message(self, text, limit_s=LIMIT_S):
        self.wait(lambda: text in self.process.stderr(), f"the archiver says '{text}'", limit_s)

    def catch_up(self):
        """Returns the present time once the archive has reached it."""
        now = now_ms()
        self.wait(lambda: any(one["to_ms"] >= now for one in self.listing()["ranges"]),
                  "the archive reaches the present")
        return now

    def wait_until_proven(self):
        """Returns once the loss of anything that was written so far would be noticed."""
        now = now_ms()
        self.wait(lambda: (self.listing()["proven_ms"] or 0) >= now, "the end is proven")
