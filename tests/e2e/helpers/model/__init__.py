"""The model test: one client that carries its token must see what redis-server would show it.

plan.py        draws a configuration and a list of steps from a seed
cluster.py     the nodes, and the events that happen to them
interfaces.py  sends commands by RESP, HTTP, HTTP batch or libquorate
execution.py   runs steps on a cluster and on redis-server, and compares
shrink.py      reduces a failing plan
campaign.py    runs seeds, and replays a printed plan

docs/internals/model-test.md explains how to run and extend it.
"""
