"""Starts redis-server or valkey-server for a test."""
from harness import (IO_LIMIT_S, ROOT, Process, Resp, answers_ping, free_base_port, need,
                     new_directory, wait_until)

# The version that Quorate announces. Debian 12 has 7.0.
REDIS_7_4 = str(ROOT / "build" / "redis74" / "bin" / "redis-server")


def start_peer(program):
    """Returns a connection to it. It checks every payload of RESTORE in depth."""
    port = free_base_port(1)
    directory = new_directory()
    Process([need(program), "--port", port, "--bind", "127.0.0.1", "--save", "",
             "--sanitize-dump-payload", "yes", "--dir", directory], directory,
            program.rpartition("/")[2])
    wait_until(lambda: answers_ping(port), IO_LIMIT_S, f"{program} answers")
    return Resp(port)
