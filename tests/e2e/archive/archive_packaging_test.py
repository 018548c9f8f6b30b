#!/usr/bin/python3
# takes: 25 s
# time limit: 600 s
"""The commands of the chart's archiver, its probes, and both packaged rehearsals, run for real."""
import re
import shlex
import signal

import e2e_path  # noqa: F401
from harness import (QUORATE, ROOT, Process, Serve, case, contains, equal, expect, main, need,
                     new_directory, run, settled)
from helpers.archiver import Archiver, url_of
from helpers.chart import pod_of, render
from helpers.s3_mock import error
from helpers.s3_servers import MockS3

ONE_SHARD = ["--shards", 1]
SHORT_LIMIT = ("--health-limit-s", 3)


class Chart:
    """The rendered archiver and rehearsal, with a new directory in place of /var/tmp."""

    def __init__(self, destination):
        objects = render(f"archive: {{enabled: true, s3: '{destination}', s3Secret: aws,"
                         " rehearsal: '0 5 * * *'}")
        (self.archiver,) = pod_of(objects["Deployment", "quorate-archive"])["containers"]
        (self.rehearsal,) = pod_of(
            objects["CronJob", "quorate-rehearsal"]["spec"]["jobTemplate"])["containers"]
        self.scratch = new_directory()

    def command(self, words):
        return [QUORATE, *(word.replace("/var/tmp", str(self.scratch)) for word in words)]

    def probe(self, kind, *flags):
        """The exit code and the verdict."""
        program, *words = self.archiver[f"{kind}Probe"]["exec"]["command"]
        equal(program, "quorate")
        code, _, err = run([*self.command(words), *flags])
        return code, err

    def start(self, cluster, s3):
        archiver = Archiver(url_of(cluster) | s3.env, destination=s3.url("archive"))
        archiver.process = Process(self.command(self.archiver["args"]), new_directory(),
                                   env=archiver.env)
        archiver.wait_for_message("following:")
        return archiver


def write(cluster):
    equal(settled(cluster.resp(1), "SET", "key", 1), "OK")


def refuse_segments(request):
    if request.operation == "put" and request.key.endswith(".segment"):
        return error(403, "AccessDenied")


@case("an outage makes the chart's archiver unready, and only a hang fails its liveness probe")
def probes():
    def wait_for_verdicts(ready, live):
        """The probes' limit is a minute, so a flag shortens it."""
        archiver.wait(lambda: ready in chart.probe("readiness", *SHORT_LIMIT)[1]
                      and live in chart.probe("liveness", *SHORT_LIMIT)[1], f"{ready}, {live}")

    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        chart = Chart(s3.url("archive"))
        archiver = chart.start(cluster, s3)
        archiver.wait(lambda: chart.probe("readiness")[0] == 0, "the archiver is ready")
        equal(chart.probe("liveness")[0], 0)
        s3.fault_for = refuse_segments
        write(cluster)
        wait_for_verdicts("no progress for", "was running")
        s3.fault_for = lambda request: None
        wait_for_verdicts("made progress", "was running")
        cluster.processes[1].kill()
        wait_for_verdicts("no progress for", "was running")
        equal(chart.probe("liveness")[0], 0)
        archiver.process.send_signal(signal.SIGSTOP)
        wait_for_verdicts("no progress for", "has hung for")
        equal(chart.probe("liveness", *SHORT_LIMIT)[0], 1)
        archiver.process.send_signal(signal.SIGCONT)
        archiver.stop()
        equal([chart.probe(kind)[0] for kind in ("readiness", "liveness")], [1, 1])
        contains(archiver.backup("--liveness", code=2), "needs --health")


@case("the chart's rehearsal succeeds beside the archiver, and fails once the bases are lost")
def cronjob():
    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        chart = Chart(s3.url("archive"))
        archiver = chart.start(cluster, s3)
        write(cluster)
        archiver.catch_up()
        command = chart.command(chart.rehearsal["args"])
        env = s3.env | {"TMPDIR": str(chart.scratch)}
        code, out, err = run(command, env=env)
        expect(code == 0 and "of 1 key;" in out, out + err)
        archiver.stop()
        for key in [key for key in s3.objects if "/bases/" in key]:
            del s3.objects[key]
        code, _, err = run(command, env=env)
        expect(code == 1 and "bases/" in err, err)


@case("the rehearsal's service records a success, a damaged archive, and a failure to start")
def service():
    state = new_directory()
    for kind in ("timer", "service"):
        name = f"quorate-rehearsal.{kind}"
        text = (ROOT / "packaging" / name).read_text().replace("/usr/bin/quorate", QUORATE)
        (state / name).write_text(text)

    def rehearse(settings):
        """Runs the commands as systemd does. Returns the metric and the errors."""
        start, stop = (shlex.split(re.search(rf"^{key}=(.*)", text, re.M)[1].replace("$$", "$"))
                       for key in ("ExecStart", "ExecStopPost"))
        env = settings | {"STATE_DIRECTORY": str(state)}
        code, _, err = run(start, env=env)
        equal(run(stop, env=env | {"SERVICE_RESULT": "exit-code" if code else "success"})[0], 0)
        metrics = (state / "quorate.prom").read_text()
        return re.search(r"^quorate_rehearsal_success (\d)$", metrics, re.M)[1], err

    with Serve(1, ONE_SHARD) as cluster:
        cluster.start_all()
        write(cluster)
        with Archiver(url_of(cluster)) as archiver:
            settings = {"ARCHIVE_DESTINATION": str(archiver.destination)}
            equal(rehearse(settings)[0], "1")
            archiver.stop()
    success, err = rehearse({})
    expect(success == "0" and "ARCHIVE_DESTINATION: set it in" in err, err)
    equal(rehearse(settings)[0], "1")
    for path in archiver.destination.glob("bases/*/*.rows"):
        path.write_bytes(b"damaged")
    success, err = rehearse(settings)
    expect(success == "0" and ".rows" in err, err)
    code, out, err = run([need("systemd-analyze"), "verify", "--man=no",
                          state / "quorate-rehearsal.timer"])
    equal(code, 0, out + err)


if __name__ == "__main__":
    main()
