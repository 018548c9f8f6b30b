"""Reads the report of `quorate doctor -o json`."""
import json


def wrong_findings(report):
    """A slow disk does not count: that is a fact about the machine."""
    return [finding for finding in json.loads(report)["findings"]
            if finding["result"] == "wrong" and finding["check"] != "disk"]


def expect_nothing_wrong(report):
    """Raises a ValueError, after which wait_until tries again, and else returns true."""
    if wrong := wrong_findings(report):
        raise ValueError(f"the doctor finds {wrong}")
    return True
