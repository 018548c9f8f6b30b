#!/usr/bin/python3
# takes: 10 s
"""What the Helm chart renders and refuses. chart_cluster_test.py runs it."""
import json
import shutil

import yaml

import e2e_path  # noqa: F401
from harness import (QUORATE, ROOT, Serve, case, contains, equal, expect, main, new_directory, run,
                     wait_until)
from helpers.chart import PACKAGING, objects_of, pod_of, render, template
from helpers.control_plane import installed
from helpers.hosts import do
from helpers.pod import expand, pod_environment, service_links


@case("kubernetes.yaml is what the chart generates, and both name this release")
def manifest():
    installed("helm")
    text = (PACKAGING / "kubernetes.yaml").read_text()
    expect(do(ROOT / "scripts" / "manifest.sh") == text,
           "run scripts/manifest.sh > packaging/kubernetes.yaml")
    version = yaml.safe_load((PACKAGING / "helm" / "Chart.yaml").read_text())["appVersion"]
    contains(do(QUORATE, "version"), version)
    contains(text, f"quorate:{version}")


@case("the manifest keeps the objects and immutable fields of 0.3.0")
def immutable():
    old = objects_of((ROOT / "tests" / "fixtures" / "kubernetes-0.3.0.yaml").read_text())
    new = objects_of((PACKAGING / "kubernetes.yaml").read_text())
    for key, each in old.items():
        for field in {*each["spec"], *new[key]["spec"]} - {"template", "jobTemplate", "ports"}:
            equal(new[key]["spec"].get(field), each["spec"].get(field), f"{field} of {key}")
        ports = each["spec"].get("ports", [])  # A service may gain ports.
        equal(new[key]["spec"].get("ports", [])[:len(ports)], ports, f"ports of {key}")


@case("wrong values are refused by name")
def refusals():
    for values, *messages in (
            ("{replica: 5, replicas: 2, storage: {size: 10GB}, archive: {s3: bucket},"
             " users: {shop: {rules: 'on'}}}",
             "'replica'", "/replicas", "/storage/size", "/archive/s3", "'secret'"),
            ("settings: {data-dir: /tmp}", "settings.data-dir cannot be set"),
            ("backup: {user: nobody}", "backup.user is nobody, which is not in users"),
            ("metrics: {enabled: true}", "metrics.user is prometheus"),
            ("users: {admin: {rules: 'off', secret: s}}", "users.admin"),
            ("keyspaces: {cache: {eviction: lru, quota: 1Gi}}", "'number'",
             "/keyspaces/cache/eviction", "/keyspaces/cache/quota"),
            ("keyspaces: {cache: {number: 1, eviction: allkeys-lru}}", "needs a quota"),
            ("keyspaces: {a: {number: 1, spanZones: true}}", "needs zones: true"),
            ("keyspaces: {a: {number: 1}, b: {number: 1}}", "the same number"),
            ("secrets: {generate: true, tls: mine}", "cannot be combined"),
            ("backup: {s3: 's3://b/p'}", "needs backup.s3Secret"),
            ("{backup: {s3: 's3://b/p', s3Secret: s}, restore: {s3: 's3://b/p/', s3Secret: s}}",
             "different prefixes"),
            ("maintenance: [quorate-3]", "not one of the pods quorate-0 to quorate-2"),
            ("listeners: [{name: more, port: 7483}]", "7483 is taken"),
            ("podLabels: {app.kubernetes.io/name: x}", "podLabels cannot"),
            ("restore: {at: latest}", "needs a source"),
            ("{archive: {enabled: true}, restore: {claim: quorate-archive}}", "another name")):
        code, _, err = template(values)
        equal(code, 1, values)
        for message in messages:
            contains(err, message)


@case("settings and rules reach the program unchanged")
def literals():
    rules = "on ~$(DOMAIN):$$'\"{a}: #* +get"
    objects = render(yaml.safe_dump({"settings": {"table-memory": 50000000, "scripts": False},
                                     "users": {"123": {"rules": rules, "secret": "456"}}}))
    equal(pod_of(objects["StatefulSet", "quorate"])["containers"][0]["args"],
          ["serve", "--scripts=false", "--table-memory=50000000"])
    words = pod_of(objects["Job", "quorate-users"])["containers"][0]["args"]
    equal([expand(word, {"DOMAIN": "wrong"}) for word in words], ["123", rules])


@case("another release has its own names, and its monitor has the alerts and a login")
def monitoring():
    objects = render("{metrics: {enabled: true}, archive: {enabled: true},"
                     " users: {prometheus: {rules: on +info, secret: scraper}}}", release="shop")
    expect(all(name.startswith("shop-quorate") for _, name in objects), str(list(objects)))
    equal(objects["PrometheusRule", "shop-quorate"]["spec"],
          yaml.safe_load((PACKAGING / "alerts.yml").read_text()))
    monitor = objects["PodMonitor", "shop-quorate"]["spec"]
    equal(monitor["selector"], objects["StatefulSet", "shop-quorate"]["spec"]["selector"])
    (endpoint,) = monitor["podMetricsEndpoints"]
    equal(endpoint["basicAuth"]["password"]["name"], "scraper")
    expect(("Secret", endpoint["basicAuth"]["username"]["name"]) in objects)
    equal(endpoint["tlsConfig"]["serverName"], "shop-quorate.data.svc")


@case("pods that use S3 mount their credentials, or get a service account")
def s3_logins():
    archive = "archive: {enabled: true, s3: 's3://b/p'"
    pod = pod_of(render(archive + ", s3Secret: aws}")["Deployment", "quorate-archive"])
    (container,) = pod["containers"]
    (volume,) = [one["name"] for one in pod["volumes"]
                 if one.get("secret", {}).get("secretName") == "aws"]
    (path,) = [one["mountPath"] for one in container["volumeMounts"] if one["name"] == volume]
    expect({"name": "AWS_SHARED_CREDENTIALS_FILE", "value": f"{path}/credentials"}
           in container["env"] and "serviceAccountName" not in pod, str(pod))
    for account, name, created in (("{annotations: {role: r}}", "quorate-s3", [{"role": "r"}]),
                                   ("{name: mine}", "mine", [])):
        objects = render(f"{archive}}}\nrestore: {{s3: 's3://b/old'}}\nserviceAccount: {account}")
        equal([one["metadata"]["annotations"] for key, one in objects.items()
               if key == ("ServiceAccount", name)], created)
        equal([pod_of(objects[key]).get("serviceAccountName") for key in (
            ("Deployment", "quorate-archive"), ("Job", "quorate-restore"),
            ("Job", "quorate-members"), ("StatefulSet", "quorate"))], [name, name, None, None])


@case("a restore accepts an earlier state, or names a span, only if the values say so")
def allow_earlier():
    def args(more):
        job = render(f"restore: {{s3: 's3://b/old', s3Secret: s{more}}}")["Job", "quorate-restore"]
        return pod_of(job)["containers"][0]["args"]

    equal(args(""), ["restore", "s3://b/old", "--once"])
    equal(args(", allowEarlier: true"), [*args(""), "--allow-earlier"])
    equal(args(", allowUnevenEnd: true"), [*args(""), "--allow-uneven-end"])
    equal(args(", allowUnfinishedImport: true"), [*args(""), "--allow-unfinished-import"])
    for span in 0, 2:
        equal(args(f", span: {span}"), [*args(""), f"--span={span}"])


@case("the archiver gets a retention only if one is set")
def archiver():
    def args(values):
        return pod_of(render(values)["Deployment", "quorate-archive"])["containers"][0]["args"]

    equal(args("archive: {enabled: true, retain: 30d}"),
          [*args("archive: {enabled: true}"), "--retain-s", "30d"])
    expect("--retain-s" not in args("archive: {enabled: true}"))


@case("a rehearsal is optional, and runs on the archiver's machine only if it needs its volume")
def rehearsal():
    key = ("CronJob", "quorate-rehearsal")
    expect(key not in render("archive: {enabled: true}"))
    for place, has_volume in (("", True), (", s3: 's3://b/p', s3Secret: aws, keySecret: k", False)):
        objects = render(f"archive: {{enabled: true, rehearsal: '0 5 * * *'{place}}}")
        deployment = objects["Deployment", "quorate-archive"]
        pod = pod_of(objects[key]["spec"]["jobTemplate"])
        equal(pod["volumes"], pod_of(deployment)["volumes"])
        equal(pod["containers"][0]["env"], pod_of(deployment)["containers"][0]["env"])
        rules = pod.get("affinity", {}).get("podAffinity", {})
        equal([rule["labelSelector"] for kind in rules.values() for rule in kind],
              [deployment["spec"]["selector"]] * has_volume)


@case("with zones, a pod that has no zone does not start, and says why")
def no_zone():
    check, _ = pod_of(render("zones: true")["StatefulSet", "quorate"])["initContainers"]
    code, _, err = run(check["command"], env={"QUORATE_ZONE": ""})
    expect(code != 0 and "PodTopologyLabelsAdmission" in err, err)


@case("a zone whose machines are all tainted, as for a control plane, does not keep pods pending")
def witness_zone():
    pod = pod_of(render("{zones: true, replicas: 4}")["StatefulSet", "quorate"])
    [spread] = pod["topologySpreadConstraints"]
    equal([spread.get(key) for key in ("nodeTaintsPolicy", "maxSkew", "whenUnsatisfiable")],
          ["Honor", 1, "DoNotSchedule"])


def pods_of(objects):
    owners = [each["spec"].get("jobTemplate", each) for (kind, _), each in objects.items()
              if kind in ("StatefulSet", "Deployment", "Job", "CronJob")]
    return [owner["spec"]["template"] for owner in owners]


EVERY_POD = {"archive": {"enabled": True, "rehearsal": "0 5 * * *"}, "restore": {"claim": "old"},
             "users": {"shop": {"rules": "on", "secret": "shop"}},
             "keyspaces": {"cache": {"number": 1}}}


@case("the chart renders with only the values of 0.4.0, as after --reuse-values")
def old_values():
    chart = shutil.copytree(PACKAGING / "helm", new_directory() / "chart")
    shutil.copy(ROOT / "tests" / "fixtures" / "helm-values-0.4.0.yaml", chart / "values.yaml")
    values = yaml.safe_dump({**EVERY_POD, "image": "new", "redisCluster": False,
                             "archive": {**EVERY_POD["archive"], "retain": "7d"}})
    expect(render(values, chart=chart) == render(values), "a new value has another default")


@case("the values for pods reach every pod and container")
def pod_values():
    volume, mount = {"name": "ca", "emptyDir": {}}, {"name": "ca", "mountPath": "/etc/ca"}
    variable = {"name": "AWS_CA_BUNDLE", "value": "/etc/ca/ca.crt"}
    pods = pods_of(render(yaml.safe_dump({
        **EVERY_POD, "enabled": True, "podLabels": {"team": "a"}, "priorityClassName": "high",
        "serviceAccountName": "mine", "userId": 1000680000, "extraVolumes": [volume],
        "extraVolumeMounts": [mount], "extraEnv": [variable]})))
    equal(len(pods), 11)
    for pod in pods:
        spec = pod["spec"]
        equal((pod["metadata"]["labels"]["team"], spec["priorityClassName"],
               spec["serviceAccountName"], spec["securityContext"]["runAsUser"]),
              ("a", "high", "mine", 1000680000))
        for container in spec["containers"] + spec.get("initContainers", []):
            expect(container["name"] == "bind" or volume in spec["volumes"] and
                   mount in container["volumeMounts"] and variable in container["env"],
                   container["name"])
    for pod in pods_of(render("assignedIds: true")):
        equal({"runAsUser", "runAsGroup", "fsGroup"} & set(pod["spec"]["securityContext"]), set())


@case("a listener gets its port in the Services, and the policy opens the peer port only to nodes")
def network():
    objects = render(yaml.safe_dump({
        **EVERY_POD, "service": {"type": "LoadBalancer"}, "settings": {"cells": 2},
        "listeners": [{"name": "sentinel", "port": 26379, "options": "advertise=$(POD).example"}],
        "networkPolicy": {"enabled": True, "clients": [{"namespaceSelector": {}}]}}))
    equal(objects["Service", "quorate"]["spec"]["type"], "LoadBalancer")
    for name in ("quorate", "quorate-nodes"):
        equal(objects["Service", name]["spec"]["ports"][-1], {"name": "sentinel", "port": 26379})
    nodes = objects["StatefulSet", "quorate"]
    variables = pod_environment(pod_of(nodes)["containers"][0], {"name": "p", "namespace": "data"})
    contains(variables["QUORATE_LISTENER"], " name=sentinel,listen=[::]:26379,advertise=p.example")
    equal(variables["QUORATE_TLS_PEER_NAMES"], "*.quorate-nodes.data.svc")
    peers, clients = objects["NetworkPolicy", "quorate"]["spec"]["ingress"]
    equal(peers, {"from": [{"podSelector": nodes["spec"]["selector"]}]})
    equal([each["port"] for each in clients["ports"]],
          [port + step for step in (0, 100) for port in (7480, 7481, 7483, 7484, 26379)])
    labels = {pod["metadata"]["labels"]["app.kubernetes.io/name"] for pod in pods_of(objects)}
    equal(set(clients["from"][1]["podSelector"]["matchExpressions"][0]["values"]),
          labels - {"quorate", "quorate-bind"})


def run_hook(name, values, installed_replicas=None, is_installed=False, keyspace_list=None):
    """(exit code, output) of a hook's script, in a pod that has no secret and reaches no node.
    With `keyspace_list`, a shell command that stands in for that call, it upgrades a restore."""
    (container,) = pod_of(render(values)["Job", f"quorate-{name}"])["containers"]
    directory = new_directory()
    for program, script in (
            ("quorate", f'case $1 in keyspace) {keyspace_list};; *) exec "{QUORATE}" "$@";; esac'),
            ("getent", 'test "$2" = kubernetes.default.svc')):
        (directory / program).write_text(f"#!/bin/sh\n{script}\n")
        (directory / program).chmod(0o755)
    variables = pod_environment(container, {"namespace": "data"},
                                lambda name: {"replicas": installed_replicas})
    variables = {key: value.replace("/etc/quorate", str(directory))
                 for key, value in variables.items()}
    variables |= service_links([{"metadata": {"name": "quorate"}, "spec": {
        "clusterIP": "127.0.0.1", "ports": [{"port": 7480}]}}] * is_installed)
    if keyspace_list:
        variables |= {"SKIPS_RESTORE": "true", "BEGAN_RESTORE": "true", "GENERATES": "blindly"}
    words = [expand(word, variables) for word in container["command"] + container["args"]]
    code, out, err = run(words, env={**variables, "TMPDIR": str(directory),
                                     "QUORATE_DATA_DIR": str(directory / "data"),
                                     "PATH": f"{directory}:/usr/bin:/bin"})
    return code, out + err


@case("the first hooks pass without a cluster, and refuse wrong settings and a missing secret")
def first_hooks():
    for arguments, wanted, message in (
            (("check", "settings: {shards: 8}"), 0, "The pods will wait for it"),
            (("check", "settings: {shard: 8}"), 1, "--shard"),
            (("check", "settings: {shards: 0}"), 1, "Nothing was changed"),
            (("check", "secrets: {tls: other}", "3", True), 1, "secret other does not exist"),
            (("check", "skipJobs: [drain]", "5", True), 1, "Remove drain from skipJobs"),
            (("drain", ""), 0, "not installed yet"),
            (("drain", "replicas: 5", "3", False), 0, "No pod leaves"),
            (("drain", "replicas: 5", "3", True), 0, "No pod leaves")):
        code, output = run_hook(*arguments)
        equal(code, wanted, output)
        contains(output, message)


@case("an upgrade advises a new installation only if the cluster shows an unfinished restore")
def restore_check():
    for keyspace_list, message, advises_it in (
            ("echo '\"restore_id\": 2'", "no finished restore", True),
            ("echo no node answers >&2; exit 1", "no node answers\nThe cluster could not", False)):
        code, output = run_hook("check", "", "3", True, keyspace_list)
        equal((code, "helm uninstall" in output), (1, advises_it), output)
        contains(output, message)


@case("the keyspaces hook creates a cache, and later changes follow the values")
def keyspaces_hook():
    with Serve(1) as node:
        node.start_all()
        real = f'exec env -i "{QUORATE}" "$@" --url http://127.0.0.1:{node.http(1)}'

        def apply(values):
            code, output = run_hook("keyspaces", f"keyspaces: {values}", keyspace_list=real)
            equal(code, 0, output)
            return {each["name"]: (each["number"], each["shards"], each.get("quota"),
                                   each.get("eviction")) for each in node.status(1)["keyspaces"]}

        values = ("{cache: {number: 1, shards: 2, quota: 64M, eviction: allkeys-lru},"
                  " default: {number: 0, quota: 5000000000}}")
        for _ in range(2):
            equal(apply(values), {"cache": (1, 2, 64 << 20, "allkeys-lru"),
                                  "default": (0, 16, 5000000000, None)})
        equal(apply("{cache: {number: 2}}")["cache"], (2, 2, None, None))


@case("the users hook gives a new user no channels, and leaves all to one who has them")
def users_hook():
    directory = new_directory()
    (directory / "password").write_text("tea")
    with Serve(1) as node:
        node.start_all()
        variables = {"QUORATE_URL": f"http://127.0.0.1:{node.http(1)}",
                     "PATH": f"{directory}:/usr/bin:/bin"}
        (directory / "quorate").symlink_to(QUORATE)

        def channels_after(name, rules):
            job = render(yaml.safe_dump({"users": {name: {"rules": rules, "secret": "s"}}}))
            (container,) = pod_of(job["Job", "quorate-users"])["containers"]
            code, out, err = run([expand(word, {}).replace("/etc/quorate/user", str(directory))
                                  for word in container["command"] + container["args"]],
                                 env=variables)
            equal(code, 0, out + err)
            users = json.loads(run([QUORATE, "user", "list", "-o", "json"], env=variables)[1])
            return next(user["channels"] for user in users["users"] if user["name"] == name)

        for name, rules, channels in (("shop", "on ~* &* +@all", "&*"),
                                      ("shop", "on ~shop:* +@all", "&*"),
                                      ("sho", "on (&* +publish)", ""), ("sho", "on +get", ""),
                                      ("shop", "on &shop:* +@all", "&shop:*"),
                                      ("shop", "on +@all", "")):
            equal(channels_after(name, rules), channels, f"{name}: {rules}")


@case("the keyspaces hook sets --span-zones, and keeps it unless the values remove it")
def span_zones_hook():
    with Serve(2) as nodes:
        for number, zone in ((1, "east"), (2, "west")):
            nodes.start(number, zone=zone)
        nodes.wait_ready()
        wait_until(lambda: len(nodes.status(1)["zones"]) == 2, 30, "the map has the zones")
        real = f'exec env -i "{QUORATE}" "$@" --url http://127.0.0.1:{nodes.http(1)}'
        for settings, wanted in (("rf: 2, spanZones: true", True), ("", True),
                                 ("spanZones: false", None)):
            values = f"{{zones: true, keyspaces: {{default: {{number: 0, {settings}}}}}}}"
            code, output = run_hook("keyspaces", values, keyspace_list=real)
            equal(code, 0, output)
            equal(nodes.status(1)["keyspaces"][0].get("span_zones"), wanted)


@case("an installation drains like an upgrade, because it may take over running pods")
def adoption():
    contains(render("")["Job", "quorate-drain"]["metadata"]["annotations"]["helm.sh/hook"],
             "pre-install")


@case("maintenance changes no pod template, and leaves out the hooks that need a cluster")
def maintenance():
    usual = render(yaml.safe_dump(EVERY_POD))
    held = render(yaml.safe_dump({**EVERY_POD, "maintenance": ["quorate-0", "quorate-2"]}))
    equal(held["StatefulSet", "quorate"], usual["StatefulSet", "quorate"])
    equal(held["ConfigMap", "quorate-state"]["data"]["maintenance"], "quorate-0\nquorate-2")
    equal(sorted(name for _, name in set(usual) - set(held)),
          ["quorate-keyspaces", "quorate-members", "quorate-restore", "quorate-users"])


if __name__ == "__main__":
    main()
