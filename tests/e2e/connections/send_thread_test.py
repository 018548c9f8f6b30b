#!/usr/bin/python3
# takes: 5 s
"""`--send-thread`: many clients at once get their own replies, in order."""
import contextlib
import pathlib
import signal

import e2e_path  # noqa: F401
from harness import Resp, Serve, case, encode, equal, expect, main
from helpers.tls_harness import Authority, TlsServe, context

CLIENTS, ROUNDS, PIPELINE = 40, 30, 5


def batches_sent(process):
    """The thread reports each batch with one write(2). Linux does not count its send(2) calls."""
    (task,) = (task for task in pathlib.Path(f"/proc/{process.pid}/task").iterdir()
               if (task / "comm").read_text() == "send\n")
    return int((task / "io").read_text().split("syscw:")[1].split()[0])


def send_together(process, clients, request_of):
    """The node is paused meanwhile, so it reads all requests in one turn."""
    process.child.send_signal(signal.SIGSTOP)
    for number, client in enumerate(clients):
        client.send(request_of(number))
    process.child.send_signal(signal.SIGCONT)


def exercise(nodes, connect):
    nodes.start_all()
    process = nodes.processes[1]
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(connect()) for _ in range(CLIENTS)]
        for turn in range(ROUNDS):
            send_together(process, clients, lambda number: PIPELINE * (
                encode("ECHO", number) + encode("INCR", f"counter:{number}")))
            for number, client in enumerate(clients):
                for step in range(1, PIPELINE + 1):
                    equal([client.read(), client.read()],
                          [str(number).encode(), turn * PIPELINE + step])
        expect(batches_sent(process) > 0, "the thread was not used")

        leaving, staying = clients[:CLIENTS // 2], clients[CLIENTS // 2:]
        send_together(process, leaving, lambda _: encode("PING") + encode("QUIT"))
        for client in leaving:
            equal([client.read(), client.read()], ["PONG", "OK"])
            expect(client.is_closed_by_peer())
        send_together(process, staying, lambda _: 100 * encode("PING"))
        for client in staying[::2]:
            client.close()
        equal(process.stop(), 0, "the exit code after SIGTERM")


@case("pipelines, QUIT, clients that vanish and a stop")
def plain():
    with Serve(1, ["--send-thread"]) as nodes:
        exercise(nodes, lambda: Resp(nodes.resp(1)))


@case("only the main thread takes SIGTERM")
def signal_masks():
    with Serve(1, ["--send-thread"]) as nodes:
        nodes.start_all()
        pid = nodes.processes[1].pid
        names, takers = [], []
        for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # It has ended.
                names.append((task / "comm").read_text())
                blocked = int((task / "status").read_text().split("SigBlk:")[1].split()[0], 16)
                if task.name != str(pid) and not blocked >> (signal.SIGTERM - 1) & 1:
                    takers.append(names[-1])
        expect(any(name.startswith("rocksdb") for name in names), names)
        equal(takers, [])


@case("pipelines with TLS")
def tls():
    authority = Authority()
    with TlsServe(1, context(authority.ca), ["--send-thread", *authority.flags()]) as nodes:
        exercise(nodes, nodes.client)


main()
