#!/usr/bin/python3
"""The web console in Chromium, on a cluster of which only the first node has left release 0.7.0."""
# long only: a further browser and cluster
import e2e_path  # noqa: F401
from harness import case, equal, main, resp
from helpers.console_driver import Browser
from helpers.released import Mixed


@case("through a node of either release, the page edits, and claims nothing that it cannot know")
def half_upgraded():
    browser = Browser()
    browser.faults = True
    with Mixed(3, ["--shards", 2]) as cluster:
        cluster.start_all_released()
        cluster.upgrade(1)
        browser.open(f"http://127.0.0.1:{cluster.http(1)}/")
        for node, headline in ((1, "Healthy"), (2, "Not rated")):
            browser.see_from(node)
            browser.look(view="overview", where=".verdict", text=headline)
            browser.set_eviction(keyspace="default", quota=f"{node}G", policy="allkeys-lru",
                                 warning="The effect is unknown.*may delete most")
            browser.look(text=f"default{node} GiBallkeys-lru")
            resp(cluster.resp(1), "RPUSH", "jobs", "a", "b")
            browser.change(key="jobs", opens="Remove 0", action="Remove")
            equal(resp(cluster.resp(1), "LLEN", "jobs"), node)


if __name__ == "__main__":
    main()
