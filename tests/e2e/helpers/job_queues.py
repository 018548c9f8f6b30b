"""Runs the job queues of examples/applications: a worker and a producer each."""
import contextlib
import signal
import time

import node_packages
from harness import ROOT, Process, need, new_directory

EXAMPLES = ROOT / "examples" / "applications"
NAMES = ("BullMQ", "Celery", "Sidekiq")


def commands(name):
    """Of the worker, and of the producer without its count."""
    if name == "BullMQ":
        node_packages.install()
        program = [need("node"), EXAMPLES / "bullmq.js"]
    elif name == "Celery":
        program = ["/usr/bin/python3", EXAMPLES / "celery_app.py"]
    else:
        script = EXAMPLES / "sidekiq.rb"
        return [need("sidekiq"), "-r", script], [need("ruby"), script, "add"]
    return [*program, "work"], [*program, "add"]


def numbers(process):
    return [int(line) for line in process.stdout().split("\n")[:-1] if line.isdigit()]


class JobQueue:
    def __init__(self, name, addresses):
        self.directory = new_directory()
        self.environment = {**node_packages.ENVIRONMENT, "C_FORCE_ROOT": "1",
                            "NODES": ",".join(addresses)}
        work, self.add_command = commands(name)
        self.worker = Process(work, self.directory, "worker", env=self.environment)
        self.producer = None

    def __enter__(self):
        return self

    def __exit__(self, *ignored):
        self.worker.kill()
        if self.producer is not None:
            self.producer.kill()

    def add(self, count):
        self.producer = Process([*self.add_command, count], self.directory, "producer",
                                env=self.environment)

    @contextlib.contextmanager
    def paused(self, after_s=0):
        """Stops the producer, so that it has jobs left for later faults."""
        time.sleep(after_s)
        self.producer.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.producer.send_signal(signal.SIGCONT)

    def acknowledged(self):
        return numbers(self.producer)

    def unacknowledged(self):
        acknowledged = self.acknowledged()
        return set(range(acknowledged[-1])) - set(acknowledged)

    def producer_errors(self):
        return sorted(set(self.producer.stderr().splitlines()))

    def done(self):
        return numbers(self.worker)

    def missing(self):
        return set(self.acknowledged()) - set(self.done())
