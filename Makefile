# Everything runs from one virtual environment in .venv; PYTHON picks the interpreter that makes it.
PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
PACKAGES := $(filter-out __pycache__,$(patsubst src/barnabas/%/,%,$(wildcard src/barnabas/*/)))
SOURCES := $(PACKAGES) tests bench deploy
# As pip does for what is not editable: without it, where nobody may write bytecode, each start compiles everything.
COMPILE = $(BIN)/python -m compileall -q $(SOURCES)

# pytest keeps what it compiled, though the environment may say no: each run would compile all tests anew.
SIDE_BY_SIDE = PYTHONDONTWRITEBYTECODE= $(BIN)/python -m pytest -q --workers $(or $(WORKERS),auto)

.PHONY: run test lint simulate simulate-clients mutants interop hosts bench format docs messages check clean

run: $(VENV)/installed
	$(BIN)/barnabas dev

# SOAK=60 goes on with killing brokers and clients for so many seconds where transactions are to be exactly once
# (tests/cluster/test_transactions.py, and in make interop tests/interop/clients/test_client_transactions.py), and with
# killing schema registries (tests/cluster/test_registry_kill.py).
# EXAMPLES=1000 tries this many random inputs in each property test, instead of 100.
# WORKERS=n runs this many tests side by side. The default is two per core plus one, because clusters mostly wait.
test: $(VENV)/installed-dev
	$(SIDE_BY_SIDE) tests --ignore=tests/interop --ignore=tests/hosts

# The whole cluster under simulated time and faults: SEEDS=200 many, from FIRST=n on, or SEED=n one, with all that
# happens; for 40 simulated seconds each, or SECONDS=600.
simulate: $(VENV)/installed-dev
	$(BIN)/python -m tests.simulation $(if $(SEED),--seed $(SEED),--seeds $(or $(SEEDS),100) --first $(or $(FIRST),1)) $(if $(SECONDS),--seconds $(SECONDS))

# The client library alone against unkind brokers of all releases of Apache Kafka since 2.1: SEEDS=n from FIRST=n on.
simulate-clients: $(VENV)/installed-dev
	PYTHONPATH=tests/support $(BIN)/python -m tests.simulation.client_conversation $(or $(FIRST),1) $(or $(SEEDS),50)

# Deliberate bugs, each of which the simulation must find: minutes.
mutants: $(VENV)/installed-dev
	BARNABAS_MUTANTS=1 $(BIN)/python -m pytest -q tests/simulation/test_mutants.py

# Beside Apache Kafka itself, with clients of other languages, and watched by Prometheus: needs a JDK (17), Maven, Go, Node
# with npm, kcat and Prometheus; what is missing is said and skipped.
interop: $(VENV)/installed-dev
	$(SIDE_BY_SIDE) -rs tests/interop

# A cluster on network namespaces as hosts, which fail in several ways: minutes. Needs root, ip and nft.
hosts: $(VENV)/installed-dev
	$(BIN)/python -m pytest -q -rs -s tests/hosts

lint: $(VENV)/installed-dev
	$(BIN)/ruff format --check $(SOURCES)
	$(BIN)/ruff check $(SOURCES)
	$(BIN)/mypy
	$(BIN)/pyright
	$(BIN)/lint-imports

check: test lint interop

# Beside Apache Kafka, if Java is there; all takes a quarter of an hour. ONLY="NAME ..." runs some; docs/performance.md.
bench: $(VENV)/installed-dev
	$(COMPILE)
	$(BIN)/python -m bench $(if $(ONLY),--only $(ONLY)) $(if $(SECONDS),--seconds $(SECONDS)) $(if $(JSON),--json $(JSON))

format: $(VENV)/installed-dev
	$(BIN)/ruff format $(SOURCES)
	$(BIN)/ruff check --fix $(SOURCES)

docs: $(VENV)/installed-dev
	$(BIN)/python tests/support/file_map.py

messages: $(VENV)/installed-dev
	$(BIN)/python -m barnabas.protocol.generate
	$(BIN)/python -m barnabas.protocol.precompile

clean:
	rm -rf $(VENV) .barnabas build dist *.egg-info src/*.egg-info .mypy_cache .ruff_cache .hypothesis .import_linter_cache
	find . -name __pycache__ -prune -exec rm -rf {} +

$(VENV)/bin/python:
	$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11) and "Barnabas needs Python 3.11 or newer; set PYTHON=")'
	$(PYTHON) -m venv $(VENV)

$(VENV)/installed: pyproject.toml | $(VENV)/bin/python
	$(BIN)/python -m pip install --quiet --disable-pip-version-check --editable .
	$(COMPILE)
	touch $@

$(VENV)/installed-dev: pyproject.toml | $(VENV)/bin/python
	$(BIN)/python -m pip install --quiet --disable-pip-version-check --editable '.[dev]'
	$(COMPILE)
	touch $@ $(VENV)/installed
