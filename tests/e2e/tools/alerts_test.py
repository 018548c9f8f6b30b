#!/usr/bin/python3
"""packaging/alerts.yml and the dashboard's headline figures, evaluated by promtool."""
# long only: needs promtool, which comes with Debian's prometheus package
import json

import yaml

import e2e_path  # noqa: F401
from harness import ROOT, case, equal, main, need, new_directory, run

ALERTS = ROOT / "packaging" / "alerts.yml"
DOWN = "1x4 0x30"   # Of `up`, a sample a minute, ...
GONE = "1x4 stale"  # ... and of what the target served.


def check(series, expression, wanted, hours=0):
    """After `hours` and 20 minutes the expression gives exactly {labels: value}."""
    path = new_directory() / "test.yml"
    at = f"{hours}h20m"
    settings = {"rule_files": [str(ALERTS)], "evaluation_interval": "20m" if hours else "1m"}
    path.write_text(yaml.safe_dump({**settings, "tests": [{
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "promql_expr_test": [{"expr": expression, "eval_time": at, "exp_samples": [
            {"labels": labels, "value": value} for labels, value in wanted.items()]}]}]}))
    code, out, err = run([need("promtool"), "test", "rules", path])
    equal(code, 0, out + err)


def expect_firing(series, *alerts):
    """`alerts` are (name, job); no other fires."""
    check(series, 'max by (alertname, job) (ALERTS{alertstate="firing"})',
          {f'{{alertname="Quorate{name}", job="{job}"}}': 1 for name, job in alerts})


def node(job, number, up="1x30", info="1x30"):
    labels = f'{{job="{job}", instance="db{number}"}}'
    return {"up" + labels: up} | ({"quorate_info" + labels: info} if info else {})


@case("an alert fires when every node is down, whatever the job is called and however many")
def all_down():
    for job in ("quorate", "kv"):
        expect_firing(node(job, 1) | node(job, 2))
        first = node(job, 1, DOWN, GONE)
        for series in (first, first | node(job, 2, DOWN, GONE)):
            expect_firing(series | node("quorate-2", 3), ("ClusterDown", job), ("TargetDown", job))
        expect_firing(node(job, 1, DOWN, GONE) | node(job, 2), ("TargetDown", job))


@case("it fires when discovery drops the targets, and when they were never up")
def never_seen():
    expect_firing(node("pods", 1, GONE, GONE) | node("pods", 2, info=None), ("ClusterDown", "pods"))
    expect_firing(node("quorate", 1, "0x30", None), ("ClusterDown", "quorate"),
                  ("TargetDown", "quorate"))


@case("--span-zones raises an alert if it stays out of force, but not for a short move")
def zones_not_spanned():
    name = 'quorate_keyspace_spans_zones{{job="{}", keyspace="default"}}'.format
    expect_firing({name("recovered"): "0x30", name("moving"): "1x17 0x2 1x10"},
                  ("ZonesNotSpanned", "recovered"))


@case("one cluster does not hide another, and other programs raise no alert")
def jobs():
    expect_firing({'quorate_shard_leader{job="a", shard="1"}': "2x30",
                   'quorate_shard_leader{job="b", shard="1"}': "0x30"}, ("ShardWithoutLeader", "b"))
    files = {f'process_{name}_fds{{job="{job}", instance="db1"}}': values
             for job in ("postgres", "kv") for name, values in (("open", "9x30"), ("max", "10x30"))}
    expect_firing(files | node("kv", 1) | node("postgres", 1, DOWN, None), ("FilesRunOut", "kv"))


@case("a full cache raises an alert only if it has nothing to evict")
def quotas():
    def keyspace(job, **values):
        values |= {"size_bytes": 2, "quota_bytes": 1}
        return {f'quorate_keyspace_{name}{{job="{job}", instance="db1", keyspace="k"}}':
                f"{value}x30" for name, value in values.items()}

    expect_firing(keyspace("plain") | keyspace("cache", live_bytes=1, out_of_memory=0) |
                  keyspace("stuck", live_bytes=2, out_of_memory=1),
                  ("QuotaNearlyReached", "plain"), ("NothingToEvict", "stuck"))


@case("a node raises an alert while its maxmemory makes it refuse writes")
def maxmemory():
    expect_firing({f'quorate_maxmemory_refusing{{job="{job}", instance="db1"}}': f"{value}x30"
                   for job, value in (("fine", 0), ("low", 1))}, ("MaxmemoryTooLow", "low"))


@case("a keyspace raises an alert when no node can serve all of it")
def keyspaces():
    expect_firing({f'quorate_keyspace_unavailable_shards{{job="{job}", instance="db{number}", '
                   'keyspace="cache"}': f"{count}x30"
                   for job, counts in (("down", (1, 1)), ("one-cut-off", (0, 2)))
                   for number, count in enumerate(counts)}, ("KeyspaceUnavailable", "down"))


@case("a rehearsal raises an alert when it fails, and when it is overdue or gone")
def rehearsals():
    expect_firing({'quorate_rehearsal_success{job="bad"}': "0x30",
                   'quorate_rehearsal_success{job="good"}': "1x30"}, ("RehearsalFailed", "bad"))
    stamp = 'quorate_rehearsal_timestamp_seconds{job="%s"}'
    check({stamp % "late": "1x3200", stamp % "gone": GONE, stamp % "daily": "1x2000 120000x1200"},
          'max by (alertname, job) (ALERTS{alertstate="firing"})',
          {f'{{alertname="QuorateRehearsalOverdue", job="{job}"}}': 1 for job in ("late", "gone")},
          hours=51)


@case("so does the chart's CronJob, also if it has never succeeded, but not while it runs")
def rehearsal_jobs():
    def cronjob(job, name="shop-quorate-rehearsal", count=30, **values):
        return {f'kube_cronjob_{metric}{{job="{job}", cronjob="{name}"}}': f"{value}x{count}"
                for metric, value in values.items()}

    def started(job, active, **more):
        return cronjob(job, status_last_schedule_time=100, status_active=active, **more)

    expect_firing(started("good", 0, status_last_successful_time=130)
                  | started("bad", 0, status_last_successful_time=30) | started("first", 0)
                  | started("running", 1, status_last_successful_time=30)
                  | started("foreign", 0, name="band-rehearsal")
                  | cronjob("new", created=1, status_active=0),
                  ("RehearsalFailed", "bad"), ("RehearsalFailed", "first"))
    old = {"count": 3200, "created": 1}
    check(cronjob("never", **old) | cronjob("late", status_last_successful_time=60, **old)
          | cronjob("daily", status_last_successful_time=120000, **old)
          | cronjob("foreign", "band-rehearsal", **old),
          'max by (alertname, job) (ALERTS{alertstate="firing"})',
          {f'{{alertname="QuorateRehearsalOverdue", job="{job}"}}': 1 for job in ("never", "late")},
          hours=51)


@case("a restore raises an alert if it stays unfinished, but not if it is short")
def unfinished_restore():
    expect_firing({'quorate_restore_unfinished{job="stuck"}': "1x30",
                   'quorate_restore_unfinished{job="short"}': "0x10 1x20"},
                  ("RestoreUnfinished", "stuck"))


@case("a node that has met another cluster raises an alert")
def split_brain():
    expect_firing({f'quorate_foreign_clusters{{job="{job}"}}': f"{count}x30"
                   for job, count in (("alone", 0), ("split", 1))}, ("SplitBrain", "split"))


@case("a certificate raises an alert 14 days before it expires, and when it cannot be reloaded")
def certificates():
    series = {f'quorate_tls_expiry_timestamp_seconds{{job="in-{days}", certificate="node"}}':
              f"{days * 86400}x30" for days in (0, 13, 15)}
    expect_firing(series | {'quorate_tls_reload_failing{job="a"}': "1x30"},
                  ("CertificateExpiresSoon", "in-0"), ("CertificateExpiresSoon", "in-13"),
                  ("CertificateReloadFailing", "a"))


@case("an alert fires when no node has seen a backup, but not because a node has restarted")
def backups():
    # The test's clock starts at 0, so a day ago is negative.
    expect_firing({f'quorate_backup_timestamp_seconds{{job="{job}", instance="db{number}"}}': values
                   for job, nodes in (("old", ("-100000x30", "-200000x30")),
                                      ("restarted", ("-80000x2 -200000x28", "-200000x30")))
                   for number, values in enumerate(nodes)}, ("BackupTooOld", "old"))


@case("an archive that lags raises an alert, unless only a node that is cut off says so")
def archives():
    expect_firing({f'quorate_archive_lag_seconds{{job="{job}", instance="db{number}", '
                   'archive="a"}': values
                   for job, nodes in (("dead", ("1+60x30", "1+60x30")),
                                      ("one-cut-off", ("1x30", "1+60x30")))
                   for number, values in enumerate(nodes)}, ("ArchiveLags", "dead"))


@case("lost fault tolerance raises an alert also if it flickers, but short losses do not")
def tolerance():
    expect_firing({'quorate_shards_degraded{job="mostly"}': "1 1 0 " * 9 + "1",
                   'quorate_shards_degraded{job="rarely"}': "0 0 0 9 " * 7 + "0"},
                  ("FaultToleranceLost", "mostly"))


@case("snapshots raise an alert while they keep failing, and not for one repeated attempt")
def snapshots():
    expect_firing({f'quorate_refill_snapshot_attempts{{job="{job}", node="3"}}': values
                   for job, values in (("failing", "1+1x30"), ("second", "0 1 2x28"),
                                       ("done", "1+1x9 stale"))}, ("SnapshotFailing", "failing"))


@case("a wrong count of keys raises its alert unless the replica is quarantined")
def key_count():
    rises, stays = "0x9 1x30", "0x40"
    expect_firing({'quorate_key_count_mismatches_total{job="alone"}': rises,
                   'quorate_fences_total{job="alone"}': stays,
                   'quorate_key_count_mismatches_total{job="repaired"}': rises,
                   'quorate_fences_total{job="repaired"}': rises},
                  ("KeyCountWrong", "alone"))


@case("lossy links raise their alert only at a leader, and only if most of its links are lossy")
def lossy_links():
    series = {}
    for job, led, ratios in (("leader", 1, (0.2, 0.2)), ("follower", 0, (0.2, 0.2)),
                             ("one-link", 1, (0.2, 0))):
        series[f'quorate_shards_led{{job="{job}"}}'] = f"{led}x30"
        series |= {f'quorate_peer_recent_retransmitted_ratio{{job="{job}", node="{peer}"}}':
                   f"{ratio}x30" for peer, ratio in enumerate(ratios, 2)}
    expect_firing(series, ("LeaderLinksLossy", "leader"))


@case("the doctor's other findings raise their alerts")
def findings():
    series, firing = {}, []
    for alert, name, good, bad in (
            ("TransferStalled", "transfer_stalled_seconds", 5, 11),
            ("ClusterListIgnored", "cluster_list_ignored", 0, 1),
            ("UserRefused", "user_refusing", 0, 1),
            ("KeysDiffer", "copy_differing", 0, 1),
            ("TimeWrong", "cluster_time_confirmed", 1, 0),
            ("TimeWrong", "leaderless_time_ahead_seconds", 1, -3),
            ("TimeWrong", "shard_time_ahead_seconds", "_", 5),
            ("TimeWrong", "shard_ids_refused_from_seconds", 9000, 60)):
        for job, value in ((f"good-{name}", good), (name, bad)):
            series |= {f'quorate_{name}{{job="{job}"}}': f"{value}x30",
                       f'quorate_cluster_time_clocks{{job="{job}"}}': "3x30"}
        firing.append((alert, name))
    expect_firing(series, *firing)
    check({'quorate_keyspace_expiry_held{job="long"}': "1x1600",
           'quorate_keyspace_expiry_held{job="short"}': "_x200 1x1400"},
          'count by (job) (ALERTS{alertstate="firing"})', {'{job="long"}': 1}, hours=25)


@case("the dashboard shows no figure, rather than 0 nodes away, when every node is down")
def dashboard():
    board = json.loads((ROOT / "packaging" / "grafana-dashboard.json").read_text())
    for panel in board["panels"][1:3]:
        for values, wanted in (("1x30", {"{}": 0}), (GONE, {})):
            series = {name: values for name in ("quorate_info", 'quorate_peer_alive{node="2"}',
                                                'quorate_shard_leader{shard="1"}')}
            check(series, panel["targets"][0]["expr"], wanted)


if __name__ == "__main__":
    main()
