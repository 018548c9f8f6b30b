"""Huey jobs per second, with the arguments and the output of bullmq.js."""
import json
import os
import queue
import sys
import time

from huey import RedisHuey

port, warm_up_s, seconds, jobs, concurrency = map(float, sys.argv[1:])
huey = RedisHuey("bench", host="127.0.0.1", port=int(port))
began = time.monotonic() + warm_up_s
ends = queue.SimpleQueue()  # When each job ended.


@huey.task()
def job(number):
    now = time.monotonic()
    if now < began + seconds:
        job(number + 1)
    ends.put(now)


huey.create_consumer(workers=int(concurrency), worker_type="thread").start()
for _ in range(int(jobs)):
    job(0)
counts = {"operations": 0, "all_operations": 0}
circulating = int(jobs)
while circulating > 0 or not jobs:
    end = ends.get()
    counts["all_operations"] += 1
    counts["operations"] += began <= end < began + seconds
    circulating -= end >= began + seconds
print(json.dumps(counts), flush=True)
os._exit(0)  # The workers are blocked in their pops.
