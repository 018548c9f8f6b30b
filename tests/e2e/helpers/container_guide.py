"""The lines of docs/guide/containers.md, and what a browser must see after them."""
import contextlib
import re

from harness import ROOT, equal, expect, wait_until
from helpers.console_driver import Browser

CONSOLE = "http://127.0.0.1:7481/"


def block_with(text):
    """The commands of the guide's one block that contains `text`, without their comments."""
    page = (ROOT / "docs" / "guide" / "containers.md").read_text()
    (block,) = [each for each in re.findall(r"^```text\n(.*?)^```", page, re.M | re.S)
                if text in each]
    return [line.partition("  # ")[0].strip() for line in block.replace("\\\n", "").splitlines()]


def port_pairs(mapping):
    """The (published, inner) ports of a value of `docker run -p`, which must be for loopback."""
    host, *ranges = mapping.split(":")
    equal(host, "127.0.0.1", f"the host of {mapping}")
    bounds = [[int(port) for port in each.split("-")] for each in ranges]
    return list(zip(*(range(each[0], each[-1] + 1) for each in bounds), strict=True))


@contextlib.contextmanager
def console(url=CONSOLE):
    with contextlib.closing(Browser()) as browser:
        browser.faults = True
        browser.open(url)
        yield browser


def sees_every_node(browser):
    browser.every_node_answers(3)
    browser.look(view="raft", text="won term")
    wait_until(lambda: sorted(re.findall("leader|follower|no answer", " ".join(browser.peers())))
               == ["follower", "follower", "leader"], 60, "the Raft view has every node's role")


def uses_the_lab(browser):
    browser.look(view="raft", text="won term")
    _, _, steps = browser.run_experiment("Election after a timeout")
    replay = " ".join(step["text"] for step in steps)
    expect(re.search("cuts off node.*wins term", replay), replay)
