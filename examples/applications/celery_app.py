"""A Celery queue that survives the loss of any one node.

    python3 celery_app.py work          runs jobs and prints the number of each
    python3 celery_app.py add COUNT     adds jobs and prints the number of each acknowledged one

NODES lists the nodes. With only one, the client connects to it as to any Redis server.
"""
import os
import sys

from celery import Celery  # type: ignore[import]

NODES = os.environ.get("NODES", "127.0.0.1:7483,127.0.0.1:7493,127.0.0.1:7503").split(",")
SCHEME = "sentinel" if len(NODES) > 1 else "redis"

app = Celery("example", broker=";".join(f"{SCHEME}://{node}/0" for node in NODES))
app.conf.broker_transport_options = {"master_name": "mymaster"}
app.conf.task_acks_late = True


def show(number: int) -> None:
    os.write(1, b"%d\n" % number)


show_later = app.task(name="show")(show)


def add(count: int) -> None:
    for number in range(count):
        try:
            show_later.delay(number)
            show(number)
        except Exception as error:
            print(error, file=sys.stderr)


if __name__ == "__main__":
    if sys.argv[1] == "add":
        add(int(sys.argv[2]))
    else:
        app.worker_main(["--quiet", "worker", "--concurrency", "2"])
