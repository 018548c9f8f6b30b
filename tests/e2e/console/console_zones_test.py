#!/usr/bin/python3
"""The web console in Chromium while one of two sites is lost or cut off. A site is one network
namespace, so this needs root. The browser reaches both. The cases build on each other."""
# takes: 70 s
import functools
import json

import e2e_path  # noqa: F401
from harness import (FOUND_AT_ONCE, QUORATE, Process, case, equal, expect, main, new_directory, run,
                     wait_until)
from helpers.console_driver import Browser
from helpers.limited_network import LimitedNetwork
from helpers.tls_harness import Authority

HOSTS = {"east": 1, "west": 2}
ZONES = {1: "east", 2: "east", 3: "west", 4: "west"}
PASSWORD = "two-sites-password"
WAIT_S = 90


def address(machine, offset):
    return f"{LimitedNetwork.address(HOSTS[ZONES[machine]])}:{7470 + 10 * machine + offset}"


def url(machine):
    return f"https://{address(machine, 1)}/"


class Sites:
    def __init__(self):
        self.network = LimitedNetwork()
        self.directory = new_directory()
        self.authority = Authority()
        self.authority.cert("node", "any", *map(self.network.address, HOSTS.values()))
        (self.directory / "password").touch(0o600)
        (self.directory / "password").write_text(PASSWORD)
        self.processes = {}
        for machine in ZONES:
            self.start(machine)
        wait_until(lambda: self.tool(1, "keyspace", "alter", "default", "--rf", 4,
                                     "--span-zones")[0] == 0, WAIT_S, "the rule is accepted")
        self.wait_for_the_rule()
        self.browser = Browser(["--ignore-certificate-errors", "--no-proxy-server"])
        self.browser.faults = True

    def start(self, machine):
        command = [*self.network.enter(HOSTS[ZONES[machine]]), QUORATE, "serve", "--shards", 1,
                   "--data-dir", self.directory / f"data{machine}", "--zone", ZONES[machine],
                   "--listen", address(machine, 0), "--http", address(machine, 1),
                   "--peer", address(machine, 2),
                   "--cluster", ",".join(address(each, 2) for each in ZONES),
                   "--admin-password-file", self.directory / "password",
                   *self.authority.flags("any")]
        self.processes[machine] = Process(command, self.directory, f"machine{machine}",
                                          env=FOUND_AT_ONCE)

    def tool(self, machine, *words):
        """Runs at the machine's site, so it reaches only what that site reaches."""
        return run([*self.network.enter(HOSTS[ZONES[machine]]), QUORATE, *words], WAIT_S,
                   env={"QUORATE_URL": url(machine), "QUORATE_TLS_CA": str(self.authority.ca),
                        "QUORATE_USER": "admin", "QUORATE_PASSWORD": PASSWORD})

    def status(self, machine):
        return json.loads(self.tool(machine, "status", "-o", "json")[1] or "{}")

    def wait_for_the_rule(self):
        def holds():
            status = self.status(3)
            return status.get("may_fail") == 1 and status["span_zones"][0]["in_force"]
        wait_until(holds, WAIT_S, "the rule is in force")

    def recover(self, machine, lost):
        wait_until(lambda: not self.status(machine)["map_group"]["available"], WAIT_S,
                   "the majority is gone")
        code, out, err = self.tool(machine, "recover", "zone", lost)
        equal(code, 0, out + err)

    def open(self, machine):
        self.browser.open(url(machine))
        self.browser.log_in(user="admin", password=PASSWORD)

    def expect_no_advice(self):
        self.browser.look(text="Doctor.*(note|wrong)")
        text = self.browser.text_of("main")
        expect("recover zone" not in text, text)


start = functools.cache(Sites)


@case("the page advises a failover when the browser finds the zone silent too")
def lost_zone():
    sites = start()
    sites.open(3)
    sites.browser.look(text=r"Healthy.*Node \d in west")
    for machine in (1, 2):
        sites.processes[machine].kill()
    sites.browser.look(text="No quorum.*run quorate recover zone east")
    for machine in (1, 2):
        sites.start(machine)
    sites.wait_for_the_rule()
    sites.browser.look(where=".verdict", text="Healthy")


@case("while the survivors restart, as in a failover, the page does not advise one without them")
def survivors_restart():
    sites = start()
    browser = sites.browser
    sites.network.set_cut(HOSTS["east"], True)
    browser.look(text="may be the abandoned side")
    wait_until(lambda: not sites.status(1)["map_group"]["available"], WAIT_S, "east is alone")
    browser.asks_twice(f"{url(1)}status")
    for machine in (4, 3):
        sites.processes[machine].kill()
    browser.look(text="stopped answering")
    browser.asks_twice(f"{url(3)}livez")
    sites.expect_no_advice()
    sites.network.set_cut(HOSTS["east"], False)
    for machine in (3, 4):
        sites.start(machine)
    sites.wait_for_the_rule()
    browser.look(where=".verdict", text="Healthy")


@case("a page that asks the abandoned side follows the failover, and never advises a second one")
def failover():
    sites = start()
    browser = sites.browser
    browser.see_from(sites.status(1)["self"])
    sites.network.set_cut(HOSTS["east"], True)
    browser.look(where=".verdict", text="No quorum")
    sites.expect_no_advice()
    browser.look(text="may be the abandoned side. This browser has just reached nodes")
    sites.recover(3, "east")
    browser.look(text="The cluster was recovered")
    browser.look(where=".verdict", text="Zones not spanned.*2 of 2")
    sites.expect_no_advice()


@case("a page of the abandoned side says so, and links to a survivor")
def abandoned_page():
    sites = start()
    sites.open(1)
    sites.browser.look(text="may be the abandoned side.*this page is refused there")
    sites.browser.picture("abandoned", whole=True)
    sites.expect_no_advice()
    expect(sites.browser.link_target("open the console") in (url(3), url(4)))


@case("if both zones were recovered, the headline is the split brain, in red")
def split_brain():
    sites = start()
    sites.recover(1, "west")
    sites.network.set_cut(HOSTS["east"], False)
    sites.browser.look(where=".verdict.bad h2", text="Split brain")
    sites.browser.picture("split-brain")


if __name__ == "__main__":
    main()
