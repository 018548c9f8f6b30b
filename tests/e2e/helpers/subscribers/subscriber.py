"""redis-py for subscribers_test.py, which describes the arguments and the output."""
import json
import os
import sys
import time

import redis

settings = json.loads(sys.argv[1])
client = redis.Redis("127.0.0.1", settings["port"], username=settings.get("username"),
                     password=settings.get("password"), ssl="ca" in settings,
                     ssl_ca_certs=settings.get("ca"), decode_responses=True)


def say(line):
    os.write(1, f"{line}\n".encode())


def on_exception(error, pubsub, thread):
    """The library reconnects and subscribes again at the thread's next read."""
    if not isinstance(error, (redis.ConnectionError, redis.TimeoutError)):
        say(f"fault {error!r}")
        thread.stop()
    time.sleep(0.2)


subscriber = client.pubsub()
subscriber.subscribe(news=lambda message: say(f"message {message['data']}"))
subscriber.run_in_thread(sleep_time=1, daemon=True, exception_handler=on_exception)
while True:
    pipeline = client.pipeline(transaction=False)
    for key in settings["keys"]:
        pipeline.getex(key)
    try:
        for key, value in zip(settings["keys"], pipeline.execute()):
            say(f"read {key} {value}")
    except redis.RedisError as error:
        say(f"error {error!r}")
    time.sleep(0.05)
