#!/usr/bin/python3
"""500 seeds of the model test (docs/internals/model-test.md)."""
# long only: each seed starts a cluster of up to seven nodes
# time limit: 10800 s
# takes: 3000 s
from harness import main
from model import campaign

campaign.add_cases(campaign.LONG_SEEDS)

if __name__ == "__main__":
    main()
