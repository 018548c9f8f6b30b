#!/usr/bin/python3
"""The harness gives clusters ports that do not overlap."""
# takes: 1 s
import e2e_path  # noqa: F401
from harness import Dev, Serve, case, equal, main


@case("the ports of cells are not those of a cluster that was made before or after")
def cells():
    for kind, options, step in (Dev, [], 100), (Serve, ["--cell-port-step", "30"], 30):
        for _ in range(100):
            before, cluster, after = Serve(20), kind(1, options=["--cells", 2, *options]), Serve(20)
            taken = {other.resp(node) for other in (before, after) for node in other.all_nodes()}
            equal(taken & {cluster.resp(1) + cell * step for cell in (1, 2)}, set())


main()
