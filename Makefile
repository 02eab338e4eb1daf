# Everything runs from one virtual environment in .venv; PYTHON picks the interpreter that makes it.
PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
SOURCES := src broker client controller protocol tests bench deploy docgen examples setup.py
BUILT_FROM := pyproject.toml setup.py protocol/records/_compiled.c
# pip does not compile an editable install. If Python may not write bytecode, each start would then compile everything.
COMPILE = $(BIN)/python -m compileall -q $(SOURCES)

# pytest keeps what it compiled, though the environment may say no: each run would compile all tests anew.
SIDE_BY_SIDE = PYTHONDONTWRITEBYTECODE= $(BIN)/python -m pytest -q -n $(or $(WORKERS),auto) --no-loadscope-reorder \
	--max-worker-restart 0 --hung-after $(or $(HUNG),1200)

.PHONY: simulate simulate-restored simulate-upgrades simulate-permissions simulate-clients simulate-streams
.PHONY: simulate-connect simulate-sql simulate-mirror fuzz kubernetes-programs
.PHONY: run demo test test-long test-proofs proofs lint mutants interop hosts bench format docs messages check clean

# OPTIONS="--base-port 19092" passes options: docs/start/local-cluster.md.
run: $(VENV)/installed
	$(BIN)/barnabas dev --console $(OPTIONS)

# The whole platform at work on security events. OPTIONS="--rate 1000" passes options: docs/start/security-events.md.
demo: $(VENV)/installed-all
	$(BIN)/python examples/security-events/demo.py $(OPTIONS)

# SOAK=60 lets the tests that kill brokers, clients and schema registries go on for this many seconds. These are
# test_transactions.py and test_registry_kill.py in tests/cluster, and test_client_transactions.py in tests/interop.
# EXAMPLES=1000 tries this many random inputs in each property test, instead of 100.
# WORKERS=n runs this many tests side by side. The default is two more than there are cores, because clusters mostly wait.
# HUNG=n ends the run if one test takes n seconds, and prints its stacks. The default is 1200, and 0 means never.
# TESTS=tests/unit/raft runs only these files or folders.
test: $(VENV)/installed-dev
	$(SIDE_BY_SIDE) --dist loadfile --tier quick $(or $(TESTS),tests)

# The tests with the marker `long`: most simulations, and the tests of real clusters that take the most CPU.
test-long: $(VENV)/installed-dev
	$(SIDE_BY_SIDE) --dist loadfile --tier long $(or $(TESTS),tests)

# The tests with the marker `proof`.
test-proofs: HUNG = 0
test-proofs: $(VENV)/installed-dev
	$(SIDE_BY_SIDE) --dist loadfile -rs --tier proof $(or $(TESTS),tests)

# Everything, whole. It takes hours, and needs all that `make interop` and `make hosts` need.
proofs:
	$(MAKE) lint docs
	EXAMPLES=1000 $(MAKE) test
	EXAMPLES=1000 SOAK=60 $(MAKE) test-long
	$(MAKE) test-proofs
	BARNABAS_PURE_PYTHON=1 $(MAKE) test
	$(MAKE) simulate simulate-restored simulate-upgrades simulate-clients simulate-permissions simulate-streams
	$(MAKE) simulate-connect simulate-sql simulate-mirror
	$(MAKE) fuzz mutants
	SOAK=60 $(MAKE) interop
	$(MAKE) hosts

# Runs whole clusters under simulated time and faults. SEEDS=200 FIRST=n runs 200 seeds from n on. SEED=n runs one, and
# prints all that happens. A run lasts 40 simulated seconds, unless you set SECONDS=600.
simulate: $(VENV)/installed-dev
	$(BIN)/python -m tests.simulation $(if $(SEED),--seed $(SEED),--seeds $(or $(SEEDS),100) --first $(or $(FIRST),1)) $(if $(SECONDS),--seconds $(SECONDS))

# Controllers are restored from a backup, while the brokers keep their disks: SEEDS=n from FIRST=n on.
simulate-restored: $(VENV)/installed-dev
	$(BIN)/python -m tests.simulation --restored --seeds $(or $(SEEDS),20) --first $(or $(FIRST),1)

# Clusters are upgraded node by node from each earlier release: SEEDS=n from FIRST=n on.
simulate-upgrades: $(VENV)/installed-dev
	$(BIN)/python -m tests.simulation --releases --seeds $(or $(SEEDS),20) --first $(or $(FIRST),1)

# Two clusters that differ only in what a user may not see must give that user the same answers: SEEDS=n from FIRST=n on.
simulate-permissions: $(VENV)/installed-dev
	$(BIN)/python -m tests.simulation.scripted.security.twin_clusters $(or $(FIRST),1) $(or $(SEEDS),20)

# The client library alone against unkind brokers of all releases of Apache Kafka since 2.1: SEEDS=n from FIRST=n on.
simulate-clients: $(VENV)/installed-dev
	$(BIN)/python -m tests.simulation.client.conversation $(or $(FIRST),1) $(or $(SEEDS),50)
	$(BIN)/python -m tests.simulation.client.dead_letters $(or $(FIRST),1) $(or $(SEEDS),50)
	$(BIN)/python -m tests.simulation.client.members $(or $(FIRST),1) $(or $(SEEDS),50)

# Instances of a streams application through crashes, pauses and lost disks: SEEDS=n from FIRST=n on. SEEDS=1 prints a trace.
simulate-streams: $(VENV)/installed-dev
	$(BIN)/python -m tests.simulation.streams $(or $(FIRST),1) $(or $(SEEDS),50)

# Connect's workers, which crash and freeze while their connectors change: SEEDS=n from FIRST=n on.
simulate-connect: $(VENV)/installed-dev
	$(BIN)/python -m tests.simulation.connect $(or $(FIRST),1) $(or $(SEEDS),20)

# Two clusters and a mirror link, with a failover or a promotion: SEEDS=n from FIRST=n on. SEEDS=1 prints a trace.
simulate-mirror: $(VENV)/installed-dev
	$(BIN)/python -m tests.simulation.mirror $(or $(FIRST),1) $(or $(SEEDS),20)

# SQL servers, which crash and freeze while statements arrive and queries run: SEEDS=n from FIRST=n on.
simulate-sql: $(VENV)/installed-dev
	$(BIN)/python -m tests.simulation.sql $(or $(FIRST),1) $(or $(SEEDS),10)

# Gives damaged batches to the compiled module, under sanitizers: SEEDS=n from FIRST=n on. It needs a C compiler and libasan.
fuzz: $(VENV)/installed-dev
	$(BIN)/python -m tests.support.protocol.record_fuzz $(or $(FIRST),$$(date +%s)) $(or $(SEEDS),100000)

# Checks that the simulation finds every deliberate bug. It takes about a quarter of an hour, and longer once seeds are stale.
# `python -m tests.simulation.mutants WORD` prints a new seed for each bug with that word in its name.
mutants: $(VENV)/installed-dev
	BARNABAS_MUTANTS=1 $(BIN)/python -m pytest -q tests/simulation/test_mutants.py

# Compares Barnabas with Apache Kafka, and runs clients in other languages and Prometheus against it. It needs a JDK (17),
# Maven, Go, Node with npm, kcat and Prometheus. Tests whose tools are missing are skipped, and say so.
interop: $(VENV)/installed-dev
	$(SIDE_BY_SIDE) --dist loadgroup -rs --tier interop $(or $(TESTS),tests/interop)

# A cluster on network namespaces as hosts, which fail in several ways: minutes. Needs root, ip and nft.
hosts: $(VENV)/installed-dev
	$(BIN)/python -m pytest -q -rs -s --tier hosts tests/hosts

lint: $(VENV)/installed-dev
	$(BIN)/ruff format --check $(SOURCES)
	$(BIN)/ruff check $(SOURCES)
	$(BIN)/mypy
	MYPYPATH=examples/security-events $(BIN)/mypy examples/security-events
	$(BIN)/pyright
	$(BIN)/lint-imports

check: test lint test-long interop

# Compares Barnabas with a warm Apache Kafka, in 20 minutes. docs/reference/performance.md explains the variables.
bench: BENCH_JSON = $(or $(JSON),.barnabas/bench.json)
bench: $(VENV)/installed-dev
	$(COMPILE)
	$(BIN)/python -m bench $(if $(ONLY),--only $(ONLY)) $(if $(AGAINST),--against $(AGAINST)) --json $(BENCH_JSON) \
		$(if $(SECONDS),--seconds $(SECONDS)) $(if $(MINUTES),--minutes $(MINUTES)) $(if $(SMALL),--small)
	$(if $(PUBLISH),$(BIN)/python -m bench --publish $(BENCH_JSON))

format: $(VENV)/installed-dev
	$(BIN)/ruff format $(SOURCES)
	$(BIN)/ruff check --fix $(SOURCES)

# Writes the manual's generated pages, and builds its site into build/site. A broken link or anchor fails.
docs: $(VENV)/installed-docs
	$(BIN)/python -m docgen
	$(BIN)/zensical build --strict --clean

# etcd, Kubernetes' control plane and kubectl, for the operator's tests and `python -m tests.support.kube`. Needs micromamba.
kubernetes-programs: .barnabas/kubernetes/bin/kube-apiserver
.barnabas/kubernetes/bin/kube-apiserver:
	micromamba create -y -q -p .barnabas/kubernetes -c conda-forge kubernetes-server=1.34 kubernetes-client=1.34 etcd

messages: $(VENV)/installed-dev
	$(BIN)/python -m barnabas.protocol.generate

clean:
	rm -rf $(VENV) .barnabas .cache build dist *.egg-info src/*.egg-info .mypy_cache .ruff_cache .hypothesis .import_linter_cache
	rm -f protocol/records/*.so
	find . -name __pycache__ -prune -exec rm -rf {} +

$(VENV)/bin/python:
	$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11) and "Barnabas needs Python 3.11 or newer; set PYTHON=")'
	$(PYTHON) -m venv $(VENV)

$(VENV)/installed: $(BUILT_FROM) | $(VENV)/bin/python
	$(BIN)/python -m pip install --quiet --disable-pip-version-check --editable '.[console]'
	$(COMPILE)
	touch $@

$(VENV)/installed-all: $(BUILT_FROM) | $(VENV)/bin/python
	$(BIN)/python -m pip install --quiet --disable-pip-version-check --editable '.[all]'
	$(COMPILE)
	touch $@ $(VENV)/installed

$(VENV)/installed-dev: $(BUILT_FROM) | $(VENV)/bin/python
	$(BIN)/python -m pip install --quiet --disable-pip-version-check --editable '.[dev]'
	$(COMPILE)
	touch $@ $(VENV)/installed $(VENV)/installed-all

$(VENV)/installed-docs: $(VENV)/installed-dev
	$(BIN)/python -m pip install --quiet --disable-pip-version-check --editable '.[docs]'
	touch $@
