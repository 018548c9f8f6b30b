#!/usr/bin/python3
"""The harness gives clusters ports that do not overlap."""
# takes: 1 s
import concurrent.futures

import e2e_path  # noqa: F401
from harness import Dev, Serve, case, equal, free_base_port, main


@case("the ports of cells are not those of a cluster that was made before or after")
def cells():
    for kind, options, step in (Dev, [], 100), (Serve, ["--cell-port-step", "30"], 30):
        for _ in range(100):
            before, cluster, after = Serve(20), kind(1, options=["--cells", 2, *options]), Serve(20)
            taken = {other.resp(node) for other in (before, after) for node in other.all_nodes()}
            equal(taken & {cluster.resp(1) + cell * step for cell in (1, 2)}, set())


@case("clusters that threads make at the same time have different ports")
def threads():
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        for _ in range(30):
            firsts = [base + 10 * node for base in pool.map(free_base_port, [10] * 8)
                      for node in range(10)]
            equal(len(set(firsts)), len(firsts), "different ports")


main()
