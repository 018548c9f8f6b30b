"""Reads the report of `quorate doctor -o json`."""
import json


def expect_nothing_wrong(report):
    """A slow disk does not count: that is a fact about the machine. Raises a ValueError, after
    which wait_until tries again, and else returns true."""
    wrong = [finding for finding in json.loads(report)["findings"]
             if finding["result"] == "wrong" and finding["check"] != "disk"]
    if wrong:
        raise ValueError(f"the doctor finds {wrong}")
    return True
