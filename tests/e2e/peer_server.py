"""Starts redis-server or valkey-server for a test."""
from harness import (IO_LIMIT_S, Process, Resp, answers_ping, free_base_port, need, new_directory,
                     wait_until)


def start_peer(program):
    """Returns a connection to it. It checks every payload of RESTORE in depth."""
    port = free_base_port(1)
    directory = new_directory()
    Process([need(program), "--port", port, "--bind", "127.0.0.1", "--save", "",
             "--sanitize-dump-payload", "yes", "--dir", directory], directory, program)
    wait_until(lambda: answers_ping(port), IO_LIMIT_S, f"{program} answers")
    return Resp(port)
