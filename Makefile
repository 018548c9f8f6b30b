# The front door. Thin on purpose: scripts/ holds the logic, CMake and Ninja do the building.
# `make help` lists the targets.

.DEFAULT_GOAL := release

PYTHON := /usr/bin/python3

NODES     ?= 3
BASE_PORT ?= 7480
SEEDS     ?= 100
SECONDS   ?= 60
T         ?= resp
PREFIX    ?= /usr/local
IMAGE     ?= quorate

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  make %-18s %s\n", $$1, $$2}' Makefile

.PHONY: run
run: ## set up, build, and run three durable nodes on loopback until Ctrl-C (NODES=, BASE_PORT=)
	@scripts/install_deps.sh run
	@scripts/build.sh release quorate
	@scripts/run.sh $(NODES) $(BASE_PORT)

.PHONY: test
test: ## set up, then the tests of every feature; the last line is "N passed, N failed, N skipped"
	@scripts/install_deps.sh test
	@$(PYTHON) scripts/run_tests.py --all

.PHONY: test-long
test-long: ## at full length, plus planted bugs, fuzzing, TSan, the image; resumes (hours; PARTS=)
	@scripts/install_deps.sh test-long
	@$(PYTHON) scripts/long_run.py $(PARTS)

.PHONY: release
release: ## set up with the build packages only, then build the programs and libquorate
	@scripts/install_deps.sh build
	@scripts/build.sh release quorate quorate-sim libquorate

.PHONY: check
check: ## before each commit: tidy on what changed, unit tests, short simulation
	@scripts/install_deps.sh test
	@$(PYTHON) scripts/run_tests.py --quick

.PHONY: debug
debug: ## everything with ASan and UBSan, into build/debug
	@scripts/install_deps.sh test
	@scripts/build.sh debug

.PHONY: sim
sim: ## simulator: SEEDS=100 of them, or tell one at length with SEED=42 (SET="nodes=3 keys=1")
	@scripts/install_deps.sh run
	@scripts/build.sh release quorate-sim
	@build/release/quorate-sim $(if $(SEED),--seed $(SEED) --verbose,--seeds $(SEEDS)) --set "$(SET)"

.PHONY: shrink
shrink: ## make a failing seed small: SEED=42 (SET="nodes=3", SECONDS=60)
	@scripts/install_deps.sh run
	@scripts/build.sh release quorate-sim
	@build/release/quorate-sim --seed $(SEED) --set "$(SET)" --shrink --tail 40 --jobs 2 \
	    --time-limit $(SECONDS)

.PHONY: sim-partitions
sim-partitions: ## every pattern of cut links from every first leader, 3 and 5 nodes (some minutes)
	@scripts/install_deps.sh run
	@scripts/build.sh release quorate-sim
	@build/release/quorate-sim --partitions 3 --jobs 2
	@build/release/quorate-sim --partitions 5 --jobs 2

.PHONY: storage-faults
storage-faults: ## every failing disk call and allocation, every flipped byte (15 minutes)
	@scripts/install_deps.sh test
	@QUORATE_FAULTS=full $(PYTHON) scripts/run_tests.py --suite unit \
		--only 'nth_failure|_flip|out_of_memory'

.PHONY: crash
crash: ## crash states: workloads crashed everywhere, recoveries too (some minutes; SEED=0)
	@scripts/install_deps.sh run
	@scripts/build.sh release quorate-sim
	@build/release/quorate-sim --crash-states --again 2 --jobs 2 $(if $(SEED),--seed $(SEED))

.PHONY: sim-plants
sim-plants: ## which planted bugs are caught, by what, after how many seeds (PLANT=B01)
	@scripts/install_deps.sh test
	@$(PYTHON) scripts/sim_plants.py $(PLANT)

.PHONY: e2e
e2e: ## real processes on loopback
	@scripts/install_deps.sh test
	@$(PYTHON) scripts/run_tests.py --suite e2e

.PHONY: dialects
dialects: ## nodes that answer as older systems did, held against their contracts
	@scripts/install_deps.sh test
	@$(PYTHON) scripts/run_tests.py --suite dialects

.PHONY: chaos
chaos: ## real processes under kill -9, power cuts and disk errors, at full length
	@scripts/install_deps.sh test
	@$(PYTHON) scripts/run_tests.py --suite chaos --long

.PHONY: bench
bench: ## the report beside etcd, redis-server and the floor, into build/bench (ARGS=--help)
	@scripts/install_deps.sh bench
	@scripts/build.sh release quorate quorate-sim loadgen template_load floor delay_relay
	@$(PYTHON) tests/bench/bench.py $(ARGS)

.PHONY: bench-cost
bench-cost: ## instructions for one command, beside redis-server's (ARGS=--help)
	@scripts/install_deps.sh bench
	@scripts/build.sh release quorate
	@$(PYTHON) tests/bench/cost.py $(ARGS)

.PHONY: bench-idle
bench-idle: ## what idle shards cost: CPU, messages and memory of three nodes with 1 and 1,000
	@scripts/install_deps.sh test
	@scripts/build.sh release quorate
	@$(PYTHON) tests/bench/idle.py

.PHONY: bench-console
bench-console: ## the web console with 1,000 shards and 1,000,000 keys, and what an open page costs
	@scripts/install_deps.sh test
	@scripts/console.sh install dev
	@scripts/build.sh release quorate
	@$(PYTHON) tests/bench/console.py $(ARGS)

.PHONY: bench-scale
bench-scale: ## what nodes say to each other in clusters of 10, 30 and 100, in simulated time
	@scripts/install_deps.sh test
	@scripts/build.sh release tools
	@build/release/tools/scale

.PHONY: bench-tokens
bench-tokens: ## how large causal tokens become, also in a cluster of 30 that is cut in two
	@scripts/install_deps.sh test
	@scripts/build.sh release tools
	@build/release/tools/tokens

.PHONY: bench-restart
bench-restart: ## time to ready of a node with 1,000,000 keys, and of one that lags in 300 shards
	@scripts/install_deps.sh test
	@scripts/build.sh release quorate tools
	@$(PYTHON) tests/bench/restart.py
	@$(PYTHON) tests/bench/restart.py --lagging

.PHONY: bench-grow
bench-grow: ## what a join and a reshard cost clients of 1,000,000 keys, and how long they take
	@scripts/install_deps.sh test
	@scripts/build.sh release quorate tools
	@$(PYTHON) tests/bench/grow.py

.PHONY: bench-away
bench-away: ## what a leaderless replica has missed in ten minutes, and how soon it has it
	@scripts/install_deps.sh test
	@scripts/build.sh release quorate
	@$(PYTHON) tests/bench/away.py

.PHONY: bench-catch-up
bench-catch-up: ## restarts, refills, reshards and restores on limited links (needs root)
	@scripts/install_deps.sh test
	@scripts/build.sh release quorate
	@$(PYTHON) tests/bench/catch_up.py $(ARGS)

.PHONY: bench-churn
bench-churn: ## CPU time of collections under churn, mass expiry and large deletes, beside Redis
	@scripts/install_deps.sh test
	@scripts/build.sh release quorate
	@$(PYTHON) tests/bench/churn.py

.PHONY: bench-follow
bench-follow: ## the rate at which `import redis --follow` applies writes, beside a Redis replica
	@scripts/install_deps.sh test
	@scripts/build.sh release quorate
	@$(PYTHON) tests/bench/follow.py $(ARGS)

.PHONY: bench-overload
bench-overload: ## 1 MiB writes, a million arguments and long pipelines: errors, elections, memory
	@scripts/install_deps.sh test
	@scripts/build.sh release quorate
	@$(PYTHON) tests/bench/overload.py $(ARGS)

.PHONY: bench-scaling
bench-scaling: ## large scripts and commands at two sizes; fails unless their cost is linear
	@scripts/install_deps.sh test
	@scripts/build.sh release quorate tools
	@$(PYTHON) tests/bench/scaling.py $(ARGS)

.PHONY: bench-families
bench-families: ## each command family at 1,000 and 1,000,000 elements, beside Redis
	@scripts/install_deps.sh test
	@scripts/build.sh release quorate tools
	@$(PYTHON) tests/bench/families.py

.PHONY: bench-failover
bench-failover: ## job queues while the leader is killed, beside Redis with Sentinel (needs root)
	@scripts/install_deps.sh test
	@scripts/build.sh release quorate
	@$(PYTHON) tests/bench/failover.py

.PHONY: bench-memory
bench-memory: ## write rates of a container limited to 256 MB and of an unlimited one (needs root)
	@scripts/install_deps.sh test-long
	@scripts/build.sh release quorate tools
	@$(PYTHON) tests/bench/memory.py

.PHONY: bench-import
bench-import: ## rate and memory of `import rdb`, beside `redis-cli --pipe` into a durable Redis
	@scripts/install_deps.sh test
	@scripts/build.sh release quorate
	@$(PYTHON) tests/bench/import_rdb.py

.PHONY: bench-slow-readers
bench-slow-readers: ## 10,000 clients that ask for much and read little: memory, and the others
	@scripts/install_deps.sh test
	@scripts/build.sh release quorate tools
	@SLOW_READERS=10000 tests/chaos/slow_readers_test.py

.PHONY: fuzz
fuzz: ## one parser under libFuzzer: T=resp SECONDS=60
	@scripts/install_deps.sh test
	@scripts/fuzz.sh $(T) $(SECONDS)

.PHONY: tsan
tsan: ## data races: the rooms with threads and a cluster under load, with TSan
	@scripts/install_deps.sh test
	@scripts/tsan.sh

.PHONY: tidy
tidy: ## house rules, formatting, clang-tidy on the whole tree, script linters, purity
	@scripts/install_deps.sh test
	@$(PYTHON) scripts/run_tests.py --suite tidy --long

.PHONY: lint-baseline
lint-baseline: ## clang-tidy on what changed; if it is clean, later runs skip it
	@scripts/install_deps.sh test
	@scripts/build.sh release quorate
	@$(PYTHON) scripts/lint.py tidy --record

.PHONY: format
format: ## let clang-format rewrite what it would complain about
	@$(PYTHON) scripts/lint.py format --fix

.PHONY: cover
cover: ## line and branch coverage of the unit tests, into build/coverage/report
	@scripts/install_deps.sh cover
	@scripts/cover.sh

.PHONY: install
install: release ## install the program and the C library (PREFIX=/usr/local, DESTDIR=)
	@cmake --install build/release --prefix "$(PREFIX)"

.PHONY: deb
deb: ## Debian packages of the program and the C library, into build/deb
	@scripts/install_deps.sh deb
	@scripts/deb.sh

.PHONY: image
image: ## the image of containers, with docker, podman or buildah (IMAGE=quorate)
	@scripts/image.sh "$(IMAGE)"

.PHONY: clean
clean: ## remove build/
	@rm -rf build
