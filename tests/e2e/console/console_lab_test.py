#!/usr/bin/python3
"""The web console's lab in Chromium, when it is not used in the order of the guide. The cases build
on each other."""
# long only: a further browser and cluster
import functools

import e2e_path  # noqa: F401
from harness import Dev, case, equal, expect, http_get, main
from helpers.console_driver import Browser

dev = Dev(3)


@functools.cache
def start():
    browser = Browser()
    browser.faults = True
    dev.start()
    browser.open(f"http://127.0.0.1:{dev.http(1)}/")
    return browser


@case("the lab's keyspaces can be created while a node is cut off")
def degraded():
    browser = start()
    browser.fault(action="Cut off", node=3, state="cut off")
    browser.look(where=".tools", text="Degraded")
    browser.set_up_lab()
    browser.press("Heal")


@case("the last write outlives the view, and a newer value of another client is not stale")
def newer_value():
    browser = start()
    browser.write_probe(engine="raft", node=1, value="own")
    browser.look(view="overview", text="Nodes")
    browser.look(view="lab", text="acknowledged own")
    equal(http_get(dev.http(1), "/v1/lab-raft/probe", "PUT", body="newer")[0], 200)
    browser.reads(node=1, answers=["newer"] * 3)
    expect("newer stale" not in browser.text_of(".probe"))


@case("the lab works again after a restart of quorate dev by itself")
def restart():
    browser = start()
    dev.process.stop()
    browser.look(text="This page is stale")
    dev.start()
    browser.look(text="Write a value, cut a node off")
    browser.fault(action="Pause", node=2, state="paused")
    browser.fault(action="Resume", node=2, state="running")


if __name__ == "__main__":
    main()
