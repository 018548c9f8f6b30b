#!/usr/bin/python3
"""500 seeds of the model test (docs/internals/model-test.md)."""
# long only: each seed starts a cluster of up to seven nodes
# time limit: 10800 s
# takes: 3000 s
import sys

import e2e_path  # noqa: F401
from harness import ROOT, main
from helpers.model import campaign

sys.path.insert(0, str(ROOT / "scripts"))
import slices  # noqa: E402

campaign.add_cases(campaign.LONG_SEEDS)

if __name__ == "__main__":
    main(slices.chosen)
