"""The clients that put a system under load.

A load is called with the system, the ports to connect to and the seconds to measure. It returns at
least ops_per_s, all_operations (with those of the warm-up) and client_cpu_s.
"""
import functools
import json
import pathlib

import node_packages
import probes
from generator import run_load
from harness import expect, need, resp, run

from .systems import PASSWORD, USER

QUEUES = pathlib.Path(__file__).resolve().parent.parent / "queues"
WARM_UP_SHARE = 0.05
# At level all, a few writes of one key end in doubt (docs/internals/costs.md). They are shown.
TOLERANCE = 0.001
JOBS, CONCURRENCY = 50, 10
PIPELINE_PAIRS = 1000
SCRIPT = ("local old = redis.call('get', KEYS[1]) redis.call('set', KEYS[1], ARGV[1]) "
          "return string.len(old)")


def generator(tolerance=TOLERANCE, **flags):
    """The load of `quorate bench` with these flags."""
    def load(system, ports, seconds):
        return run_load(ports, **{**system.flags(), **flags}, tolerance=tolerance,
                        duration_ms=round(seconds * 1000),
                        warm_up_ms=round(seconds * 1000 * WARM_UP_SHARE))
    return load


def batches(template, size, **flags):
    """Each request is the template, and counts as `size` operations."""
    def load(system, ports, seconds):
        figures = generator(commands=template, **flags)(system, ports, seconds)
        return {**figures, **{name: figures[name] * size
                              for name in ("ops_per_s", "operations", "all_operations")}}
    return load


def confirmed(commands, pipeline=1, **flags):
    """Valkey's clients follow each pipeline with WAITAOF: the primary and one replica have then
    synced it, as a majority has for Quorate. Counts the commands before it."""
    return batches(";".join([commands] * pipeline + ["WAITAOF 1 1 0"]), pipeline, **flags)


def long_pipeline(commands):
    """One client that sends all the commands and then reads their replies. Counts commands."""
    def load(system, ports, seconds):
        figures = generator(commands=";".join(commands), clients=1)(system, ports, seconds)
        count = figures["all_operations"] * len(commands)
        return {"ops_per_s": round(len(commands) * 1e6 / figures["p50_us"]),
                "all_operations": count, "client_cpu_s": figures["client_cpu_s"]}
    return load


def script(text, argument, **flags):
    def load(system, ports, seconds):
        digest = resp(ports[0], "SCRIPT", "LOAD", text).decode()
        commands = f"EVALSHA {digest} 1 {{key}} {argument}"
        return generator(commands=commands, **flags)(system, ports, seconds)
    return load


def output_and_cpu(command, seconds, env=None):
    before = probes.children_cpu_seconds()
    code, out, err = run(command, limit_s=60 + 10 * seconds, env=env)
    expect(code == 0, err or out)
    return out, probes.children_cpu_seconds() - before


def redis_benchmark_get(_system, ports, seconds):
    """With its defaults: 50 clients, and one key of 3 bytes. It takes a count and no duration, so
    the count follows from the rate of the warm-up."""
    def rate_and_cpu(count):
        out, cpu_s = output_and_cpu([need("redis-benchmark"), "-p", ports[0], "-t", "get", "-P", 16,
                                     "-n", count, "--csv", "--user", USER, "-a", PASSWORD], seconds)
        return float(out.splitlines()[-1].split(",")[1].strip('"')), cpu_s

    expect(resp(ports[0], "SET", "key:__rand_int__", "xxx") == "OK")
    warm_up_count = 10000 + round(30000 * seconds)
    rate, warm_up_cpu_s = rate_and_cpu(warm_up_count)
    count = round(1.1 * rate * seconds)
    rate, cpu_s = rate_and_cpu(count)
    return {"ops_per_s": round(rate), "all_operations": warm_up_count + count,
            "measured_us": round(count / rate * 1e6), "client_cpu_s": warm_up_cpu_s + cpu_s}


def job_figures(command, seconds, env):
    out, cpu_s = output_and_cpu(command, seconds, env)
    counts = json.loads(out.splitlines()[-1])
    return {**counts, "ops_per_s": round(counts["operations"] / seconds), "client_cpu_s": cpu_s,
            "measured_us": round(seconds * 1e6)}


install_node_packages = functools.cache(node_packages.install)


def bullmq(system, ports, seconds):
    install_node_packages()
    return job_figures([need("node"), QUEUES / "bullmq.js", ports[0], seconds * WARM_UP_SHARE,
                        seconds, JOBS, CONCURRENCY], seconds,
                       {**node_packages.ENVIRONMENT, **system.login})


def sidekiq(system, ports, seconds):
    return job_figures([need("sidekiq"), "-c", CONCURRENCY, "-r", QUEUES / "sidekiq.rb"], seconds,
                       {"BENCH": f"{ports[0]} {seconds * WARM_UP_SHARE} {seconds} {JOBS}",
                        **system.login})
