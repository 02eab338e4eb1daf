# Each target installs what it needs into .venv. PYTHON picks the interpreter, and `make help` lists the targets.
PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin

##@ Start here

run: $(VENV)/installed ## start a cluster with its console; OPTIONS="--base-port 19092"
	$(BIN)/barnabas dev --console $(OPTIONS)

demo: $(VENV)/installed-all ## run the whole platform on security events; OPTIONS="--rate 1000"
	$(BIN)/python examples/security-events/demo.py $(OPTIONS)

test: $(VENV)/installed-dev ## run the unit tests, and each part end to end; TESTS=tests/unit/raft
	$(SIDE_BY_SIDE) --dist loadfile --tier quick $(or $(TESTS),tests)

lint: $(VENV)/installed-check ## run ruff, mypy, pyright and import-linter
	@$(MAKE) --no-print-directory --keep-going $(LINTERS)

format: $(VENV)/installed-check ## format the code, and mend what ruff can
	$(BIN)/ruff format $(SOURCES)
	$(BIN)/ruff check --fix $(SOURCES)

docs: $(VENV)/installed-docs ## write the generated pages, and build the manual into build/site
	$(BIN)/python -m docgen
	$(BIN)/zensical build --strict --clean

help:
	@awk -F ':.* ## ' '/^##@ / { print gap substr($$0, 5); gap = "\n" } /^[a-z-]+:.* ## / { printf "  %-20s %s\n", $$1, $$2 }' Makefile
	@echo; echo "KIND is one of: cluster $(KINDS)"

SOURCES := src broker client controller protocol tests bench cygen deploy docgen examples setup.py
# Otherwise each of the many processes that tests start would compile everything anew.
unexport PYTHONDONTWRITEBYTECODE
export PATH := $(CURDIR)/.barnabas/helm/bin:$(PATH)

##@ More tests

# docs/internals/tests.md explains TESTS, WORKERS, HUNG and the other variables of tests.
PYTEST = $(BIN)/python -m pytest -q -ra --continue-on-collection-errors --costs=.barnabas/costs/$(or $(COSTS),$@).tsv $(if $(filter 1,$(NO_SKIPS)),--no-skips) $(SAMPLE:%=--sample=%) $(OPTIONS)
SIDE_BY_SIDE = $(PYTEST) -n $(or $(WORKERS),auto) --no-loadscope-reorder --max-worker-restart 0 --hung-after $(or $(HUNG),1200)
# TEST_SEED, or else the date of the last commit.
THE_SEED = $$($(BIN)/python -m tests.support.seed)
KINDS := hosts restored backups upgrades permissions clients delays streams connect comparisons sql power replays shapes standard journeys mirror lineages year durability
LINTERS := $(addprefix lint-,format ruff mypy security-events database-to-lake pyright imports)

test-long: $(VENV)/installed-check ## run the other tests of real clusters, and a sample of each simulation
	$(SIDE_BY_SIDE) --dist loadfile --tier long $(or $(TESTS),tests)

test-proofs: HUNG = 0
test-proofs: $(VENV)/installed-check ## run the tests that .ci/run may leave out, except for deliberate bugs
	$(SIDE_BY_SIDE) --dist loadfile -m 'not mutant' --tier proof $(or $(TESTS),tests)

interop: $(VENV)/installed-check ## test beside Apache Kafka, other clients, databases, a browser and Kubernetes
	$(SIDE_BY_SIDE) --dist loadgroup --tier interop $(or $(TESTS),tests/interop)

hosts: $(VENV)/installed-check ## let hosts in network namespaces fail; needs root, ip and nft
	$(PYTEST) -s --tier hosts $(or $(TESTS),tests/hosts)

lint-format: LINT = $(BIN)/ruff format --check $(SOURCES)
lint-ruff: LINT = $(BIN)/ruff check $(SOURCES)
lint-mypy: LINT = $(BIN)/mypy
lint-security-events lint-database-to-lake: LINT = MYPYPATH=examples/$* $(BIN)/mypy examples/$*
lint-pyright: LINT = $(BIN)/pyright
lint-imports: LINT = $(BIN)/lint-imports
$(LINTERS): lint-%: $(VENV)/installed-check
	@echo '$(LINT)'; $(LINT) || { echo '  again: make $@'; exit 1; }

check: test lint test-long interop ## run test, lint, test-long and interop with the programs that are installed

simulate: $(VENV)/installed-dev ## simulate faults; KIND=streams, SEEDS=10 FIRST=n, or SEED=n with a trace; SECONDS=600
	$(BIN)/python -m tests.simulation $(KIND) $(SEED:%=--seed %) $(SEEDS:%=--seeds %) $(FIRST:%=--first %) $(SECONDS:%=--seconds %) $(SAMPLE:%=--sample=%)

$(KINDS:%=simulate-%): simulate-%:
	$(MAKE) simulate KIND=$*

mutants: $(VENV)/installed-check ## check that each deliberate bug breaks the promise that it names
	$(SIDE_BY_SIDE) -m mutant $(or $(TESTS),tests)

fuzz: $(VENV)/installed-check ## give damaged batches and messages to the compiled module; SEEDS=n FIRST=n; needs libasan
	$(BIN)/python -m tests.support.protocol.record_fuzz $(or $(FIRST),$(THE_SEED)00000) $(or $(SEEDS),$(if $(SAMPLE),3000,100000))
	$(BIN)/python -m tests.support.protocol.codec_fuzz $(or $(FIRST),$(THE_SEED)00000) $(or $(SEEDS),$(if $(SAMPLE),3000,100000))
	$(BIN)/python -m tests.support.protocol.key_table_fuzz $(or $(FIRST),$(THE_SEED)00000) $(or $(SEEDS),$(if $(SAMPLE),3000,100000))

mysql-server: ## install MySQL from conda-forge, for the proofs of change capture
	test -e .barnabas/mysql/bin/mysqld || micromamba create -y -q -p .barnabas/mysql -c conda-forge mysql-server=9.6

migrations: $(VENV)/installed-check mysql-server ## migrate drawn tables under capture, and compare; SEEDS=n FIRST=n
	$(BIN)/python -m tests.support.connect.migrations --first $(or $(FIRST),$(THE_SEED)00) --seeds $(or $(SEEDS),$(if $(SAMPLE),3,30)) $(OPTIONS)

copies: $(VENV)/installed-check ## copy drawn tables through Connect, and compare; SEEDS=n FIRST=n; OPTIONS=--help
	$(BIN)/python -m tests.support.connect.copies --first $(or $(FIRST),$(THE_SEED)00) --seeds $(or $(SEEDS),$(if $(SAMPLE),20,200)) $(OPTIONS)

##@ Before a release

# The pieces that .ci/run covers least come first, so that a failure shows early.
PROOFS := $(addprefix proof-,lint newest hosts lowest image django rest kafka copies fuzz mutants simulations compiled pure-python interop tests)

$(PROOFS): export NO_SKIPS = 1
# One case in so many runs, which the seed draws: see tests/support/sample.py.
$(PROOFS): export SAMPLE = $(if $(LONG),,10)
proof-hosts: export SAMPLE = $(if $(LONG),,3)
proof-hosts: export MINUTES ?= $(if $(LONG),20,2)
# In a short run, a consumer of Apache Kafka has missed events, probably because the retention is short too.
proof-hosts: export KAFKA_MINUTES ?= $(if $(LONG),4,0)
proof-image proof-lowest proof-newest: export SAMPLE =
proofs: ## run each proof-* target on samples, in about two hours; LONG=1 runs all; needs `.ci/run install`
	@TEST_SEED=$$($(PYTHON) -m tests.support.seed) || exit; export TEST_SEED; \
	report="$$(git describe --always --dirty --exclude='*'), in the $(if $(LONG),long,short) form, with TEST_SEED=$$TEST_SEED:"; start=$$(date +%s); \
	for piece in $(PROOFS); do \
		began=$$(date +%s); $(MAKE) --keep-going $$piece && result=passed || result=FAILED; \
		report=$$(printf '%s\n%6d s  %s  make %s' "$$report" $$(($$(date +%s) - began)) $$result $$piece); \
	done; \
	printf '\n%s\n%6d s  in all\n' "$$report" $$(($$(date +%s) - start)); ! echo "$$report" | grep -q FAILED

proof-lint: lint docs ## lint, and the manual

proof-tests: ## test and test-long, with ten times the inputs and longer kills
	EXAMPLES=1000 SOAK=60 $(MAKE) test test-long

proof-rest: azurite mysql-server ## test-proofs, with Apache Kafka itself in place of its recordings
	SOAK=60 $(MAKE) test-proofs OPTIONS=--ask-kafka

proof-pure-python: ## test and test-long without the compiled module
	BARNABAS_PURE_PYTHON=1 $(MAKE) test test-long

proof-compiled: ## tests/cluster, with the compiled data path also for nodes in threads
	$(MAKE) test test-long TESTS=tests/cluster OPTIONS="-p tests.support.compiled_form -m 'not mutant'"

proof-simulations: simulate $(KINDS:%=simulate-%) ## seeds of every simulation

proof-mutants: mutants ## deliberate bugs

proof-fuzz: fuzz ## the compiled module under sanitizers

proof-copies: copies migrations ## drawn tables through every converter and sink, and through migrations

proof-interop: ## interop, with Apache Kafka itself in place of its recordings
	SOAK=60 $(MAKE) interop OPTIONS=--ask-kafka

proof-kafka: $(VENV)/installed-gssapi ## Apache Kafka's own tests; TESTS=TopicCommandTest; needs root, Java and Maven
	$(BIN)/python -m tests.kafka_suite $(SAMPLE:%=--sample=%) $(OPTIONS) $(foreach test,$(value TESTS),'$(test)')

proof-django: ## the backend for Django's tasks, on the newest Python; Django 6 does not run on 3.11
	.barnabas/newest/bin/python -m pytest -q --no-skips tests/interop/django

proof-hosts: hosts ## hosts that fail

proof-image: $(VENV)/installed-check ## build the image, and run the manual's docker commands; needs root on Debian
	tests/image/run install
	tests/image/run build
	tests/image/run with-engine $(PYTEST) --tier image $(or $(TESTS),tests/image)

proof-lowest: RESOLUTION = lowest-direct
proof-newest: RESOLUTION = highest
proof-lowest: ## test, with the lowest versions that pyproject.toml allows
proof-newest: ## test, with the newest version of every package
proof-lowest proof-newest: $(VENV)/installed-check
	rm -rf .barnabas/$@ && mkdir -p .barnabas/$@
	$(RESOLVE) --python $(PYTHON) --resolution $(RESOLUTION) --output-file .barnabas/$@/lock.txt
	$(MAKE) test VENV=.barnabas/$@/venv LOCK=.barnabas/$@/lock.txt

##@ Other tasks

lake: $(VENV)/installed-all ## mirror a database in Iceberg; URL=postgresql://user@host/db
	@$(BIN)/python examples/database-to-lake/demo.py $(if $(filter command line,$(origin URL)),"$$URL") $(OPTIONS)

# docs/reference/performance.md explains the variables.
bench: BENCH_JSON = $(or $(JSON),.barnabas/bench.json)
bench: $(VENV)/installed-check ## compare the speed with that of a warm Apache Kafka, in 20 minutes
	$(COMPILE) bench $(VENV)/lib
	$(BIN)/python -m bench $(if $(ONLY),--only $(ONLY)) $(if $(AGAINST),--against $(AGAINST)) --json $(BENCH_JSON) \
		$(if $(SECONDS),--seconds $(SECONDS)) $(if $(MINUTES),--minutes $(MINUTES)) $(if $(SMALL),--small) \
		$(if $(RUNS),--runs $(RUNS)) $(if $(NODES),--nodes $(NODES)) $(if $(PAIR),--pair) $(if $(SECURE),--secure) \
		$(if $(GIGABYTES),--gigabytes $(GIGABYTES)) $(if $(CACHING),--caching) $(if $(DEFAULTS),--defaults)
	$(if $(PUBLISH),$(BIN)/python -m bench --publish $(BENCH_JSON))

figures: ## measure the broker beside Apache Kafka, and write the README's and the manual's tables; takes two hours
	$(MAKE) bench ONLY=synced DEFAULTS=1 PAIR=1 RUNS=3 JSON=.barnabas/synced-figures.json PUBLISH=1
	$(MAKE) bench ONLY=headline CACHING=1 RUNS=3 MINUTES=24 JSON=.barnabas/figures.json PUBLISH=1

messages: $(VENV)/installed-dev ## generate protocol/messages
	$(BIN)/python -m barnabas.protocol.generate

recordings: $(VENV)/installed-check ## record Apache Kafka's answers to the comparisons; OPTIONS="-k fetch"
	$(SIDE_BY_SIDE) --dist loadgroup --rewrite tests/interop/comparison tests/interop/tiering/test_beside_kafka.py

lock: | $(VENV)/bin/python ## bring constraints.txt in line with pyproject.toml; OPTIONS=--upgrade
	$(INSTALL) uv
	$(RESOLVE) --universal --python-version 3.11 --output-file $(LOCK) $(OPTIONS)

azurite: .barnabas/azurite/node_modules/azurite ## install an emulator of Azure Blob Storage for the proofs; needs npm
.barnabas/azurite/node_modules/azurite:
	npm install --silent --ignore-scripts --no-audit --no-fund --no-update-notifier --prefix .barnabas/azurite azurite@3.35.0

kubernetes-programs: .barnabas/kubernetes/bin/kube-apiserver ## install a control plane for the operator's tests; needs micromamba
.barnabas/kubernetes/bin/kube-apiserver:
	micromamba create -y -q -p .barnabas/kubernetes -c conda-forge kubernetes-server=1.34 kubernetes-client=1.34 etcd

clean: ## delete the environment, all that was built or fetched, and the data of `make run`
	rm -rf $(VENV) .barnabas .cache build dist *.egg-info src/*.egg-info .mypy_cache .ruff_cache .hypothesis .import_linter_cache
	rm -f $(BINARIES)
	find . -name __pycache__ -prune -exec rm -rf {} +

# How the environment is made.

LOCK := constraints.txt
BUILT_FROM := pyproject.toml setup.py $(wildcard protocol/*.c protocol/records/*.[ch] cygen/*.*) constraints.txt
# The data path is compiled again after a new mark, and whenever it does not fit its sources.
BUILT_FROM += $(shell grep -rlE --include='*.py' '^ *@compiled' src/barnabas broker client controller protocol)
BUILT_FROM += $(if $(wildcard $(VENV)/installed),$(shell $(BIN)/python -P -c \
	'import barnabas.compiled as it; print("edited" * bool(it.edited_sources()))'))
BINARIES := protocol/*.so protocol/records/*.so src/barnabas/*.so
PIP = $(BIN)/python -m pip install --quiet --disable-pip-version-check --constraint $(LOCK)
# uv is several times as fast, but ignores the settings of pip. .ci/run chooses it with WITH_UV=1.
INSTALL = $(PIP)$(if $(WITH_UV), uv && $(BIN)/uv pip install --quiet --python $(BIN)/python --constraint $(LOCK))
RESOLVE = $(BIN)/uv pip compile --quiet --all-extras --no-annotate --custom-compile-command 'make lock' pyproject.toml
# pip does not compile an editable install.
COMPILE = $(BIN)/python -m compileall -q src/barnabas $(wildcard src/barnabas/*/)

$(VENV)/bin/python:
	$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11) and "Barnabas needs Python 3.11 or newer; set PYTHON=")'
	$(PYTHON) -m venv $(VENV)

$(VENV)/installed: $(BUILT_FROM) | $(VENV)/bin/python
	$(INSTALL) --editable '.[console]'
	$(COMPILE)
	touch $@

$(VENV)/installed-all: $(BUILT_FROM) | $(VENV)/bin/python
	$(INSTALL) --editable '.[all]'
	$(COMPILE)
	touch $@ $(VENV)/installed

# Tests import only a small part of these packages, and Python compiles that part when they do.
# The compiled module is optional, so an old one would hide an error in its source.
$(VENV)/installed-dev $(VENV)/installed-check: $(VENV)/installed-%: $(BUILT_FROM) | $(VENV)/bin/python
	rm -f $(BINARIES)
	$(INSTALL) --no-compile --editable '.[$*]'
	$(COMPILE)
	touch $@ $(VENV)/installed-dev $(VENV)/installed $(VENV)/installed-all

$(VENV)/installed-docs: $(VENV)/installed-check
	$(INSTALL) --no-compile --editable '.[docs]'
	touch $@

$(VENV)/installed-gssapi: $(VENV)/installed-check
	$(INSTALL) gssapi
	touch $@

.PHONY: run demo lake help test test-long test-proofs interop hosts lint format check simulate mutants fuzz copies migrations proofs
.PHONY: edited bench figures docs messages recordings lock kubernetes-programs azurite mysql-server clean $(LINTERS) $(PROOFS) $(KINDS:%=simulate-%)
