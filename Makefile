# The front door. Thin on purpose: scripts/ holds the logic, CMake and Ninja do the building.
# `make help` lists the targets.

.DEFAULT_GOAL := release

PYTHON := /usr/bin/python3

SEEDS     ?= 100
SECONDS   ?= 60
T         ?= resp
PREFIX    ?= /usr/local
IMAGE     ?= quorate
# Not ?=, because some systems export NAME as the host name.
NAME      := report
# Other tools export these as well.
PROFILE   :=
PORT      :=
ARCH      :=
RESULTS   :=

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  make %-18s %s\n", $$1, $$2}' Makefile

.PHONY: run
run: ## set up, build, and run a cluster until Ctrl-C (PROFILE=, NODES=, BASE_PORT=, PORT=, ARGS=)
	@scripts/build_estimate.sh
	@scripts/install_deps.sh run
	@scripts/build.sh release quorate
	@scripts/run.sh "$(NODES)" "$(BASE_PORT)" "$(PROFILE)" "$(PORT)" $(ARGS)

.PHONY: test
test: ## set up, then unit tests, some seeds and real clusters; ends with "N passed, N failed"
	@scripts/install_deps.sh test
	@$(PYTHON) scripts/run_tests.py --basic $(if $(RESULTS),--results "$(RESULTS)")

.PHONY: test-all
test-all: ## the same, plus the tests of every feature, sanitizers and linters
	@scripts/install_deps.sh test-all
	@$(PYTHON) scripts/run_tests.py --all $(if $(RESULTS),--results "$(RESULTS)")

.PHONY: test-long
test-long: ## at full length, plus planted bugs, fuzzing, TSan, the image; resumes (hours; PARTS=)
	@scripts/install_deps.sh test-long
	@$(PYTHON) scripts/long_run.py $(PARTS)

.PHONY: test-machines
test-machines: ## the package in emulated machines, with Debian's kernel and systemd (needs root)
	@scripts/install_deps.sh test-machines
	@$(PYTHON) scripts/run_tests.py --suite machines --long

.PHONY: release
release: ## set up with the build packages only, then build the programs and libquorate
	@scripts/install_deps.sh build
	@scripts/build.sh release quorate quorate-sim libquorate

.PHONY: check
check: ## before each commit: tidy on what changed, unit tests, short simulation
	@scripts/install_deps.sh test-all
	@$(PYTHON) scripts/run_tests.py --quick

.PHONY: debug
debug: ## everything with ASan and UBSan, into build/debug
	@scripts/install_deps.sh test-all
	@scripts/build.sh debug

.PHONY: sim
sim: ## simulate SEEDS=100 seeds, or trace one with SEED=42 (SET="nodes=3 keys=1")
	@scripts/install_deps.sh run
	@scripts/build.sh release quorate-sim
	@build/release/quorate-sim $(if $(SEED),--seed $(SEED) --verbose,--seeds $(SEEDS)) --set "$(SET)"

.PHONY: shrink
shrink: ## minimise a failing seed: SEED=42 (SET="nodes=3", SECONDS=60)
	@scripts/install_deps.sh run
	@scripts/build.sh release quorate-sim
	@build/release/quorate-sim --seed $(SEED) --set "$(SET)" --shrink --tail 40 --jobs 2 \
	    --time-limit $(SECONDS)

.PHONY: sim-partitions
sim-partitions: ## every pattern of cut links and failures, 3 and 5 nodes (20 minutes)
	@scripts/install_deps.sh run
	@scripts/build.sh release quorate-sim
	@build/release/quorate-sim --partitions 3 --seeds $$((7 * 192)) --jobs 2
	@build/release/quorate-sim --partitions 5 --seeds $$((7 * 5180)) --jobs 2

.PHONY: storage-faults
storage-faults: ## every failing disk call and allocation, every flipped byte (15 minutes)
	@scripts/install_deps.sh test-all
	@QUORATE_FAULTS=full $(PYTHON) scripts/run_tests.py --suite unit \
		--only 'nth_failure|_flip|out_of_memory'

.PHONY: crash
crash: ## crash workloads and their recoveries at every point (some minutes; SEED=0)
	@scripts/install_deps.sh run
	@scripts/build.sh release quorate-sim
	@build/release/quorate-sim --crash-states --again 2 --jobs 2 $(if $(SEED),--seed $(SEED))

.PHONY: sim-plants
sim-plants: ## which planted bugs are caught, by what, after how many seeds (PLANT=B01)
	@scripts/install_deps.sh test-all
	@$(PYTHON) scripts/sim_plants.py $(PLANT)

.PHONY: e2e
e2e: ## end-to-end tests with real processes on loopback
	@scripts/install_deps.sh test-all
	@$(PYTHON) scripts/run_tests.py --suite e2e

.PHONY: dialects
dialects: ## test the older systems' dialects against their contracts
	@scripts/install_deps.sh test-all
	@$(PYTHON) scripts/run_tests.py --suite dialects

.PHONY: chaos
chaos: ## real processes under kill -9, power cuts and disk errors, at full length
	@scripts/install_deps.sh test-all
	@$(PYTHON) scripts/run_tests.py --suite chaos --long

.PHONY: bench
bench: ## run a benchmark: NAME=list lists them, and the default is the main report (ARGS=)
	@scripts/bench.sh "$(NAME)" $(ARGS)

.PHONY: fuzz
fuzz: ## one parser under libFuzzer: T=resp SECONDS=60
	@scripts/install_deps.sh test-all
	@scripts/fuzz.sh $(T) $(SECONDS)

.PHONY: tsan
tsan: ## find data races with TSan, in threaded modules and a cluster under load
	@scripts/install_deps.sh test-all
	@scripts/tsan.sh

.PHONY: tidy
tidy: ## house rules, formatting, clang-tidy on the whole tree, script linters, purity
	@scripts/install_deps.sh test-all
	@$(PYTHON) scripts/run_tests.py --suite tidy --long

.PHONY: lint-baseline
lint-baseline: ## clang-tidy on what changed; if it is clean, later runs skip it
	@scripts/install_deps.sh test-all
	@scripts/build.sh release quorate
	@$(PYTHON) scripts/lint.py tidy --record

.PHONY: format
format: ## format the C source with clang-format
	@$(PYTHON) scripts/lint.py format --fix

.PHONY: cover
cover: ## line and branch coverage of the unit tests, into build/coverage/report
	@scripts/install_deps.sh cover
	@scripts/cover.sh

.PHONY: install
install: ## install the program, the C library, units and examples (PREFIX=/usr/local, DESTDIR=)
	@scripts/install_deps.sh build
	@scripts/build.sh release quorate libquorate
	@cmake --install build/release --prefix "$(PREFIX)"

.PHONY: deb
deb: ## Debian packages of the program and the C library, into build/deb
	@scripts/install_deps.sh deb
	@scripts/deb.sh

.PHONY: dist
dist: ## self-contained archives for Linux, into build/dist (ARCH="amd64 arm64")
	@scripts/dist.sh $(ARCH)

.PHONY: image
image: ## the container image, with docker, podman or buildah (IMAGE=quorate)
	@scripts/image.sh "$(IMAGE)"

.PHONY: clean
clean: ## remove build/
	@rm -rf build
