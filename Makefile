# SPDX-License-Identifier: Apache-2.0
# `make demo` and `make test` need only Go. `make help` lists the other targets.

SHELL   := /bin/bash
GO      ?= go
BIN     := bin
CACHE   := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/longshore
PROTO   := pluginapi/proto
IMAGE   := $(PROTO)/image.binpb
FUZZTIME ?= 15s

# Only the race detector needs cgo. Everything else is built without it, so all
# other targets share their compiled packages.
PURE := CGO_ENABLED=0
# Compiling and linking are faster with fewer garbage collections.
LESS_GC := GOGC=400
# The Pulsar client under the race detector has C code that is slow to optimise.
export CGO_CFLAGS ?= -O0
# A race-enabled program sleeps for a second at exit to catch late goroutines.
# The tests leave none running.
export GORACE ?= atexit_sleep_ms=0
# Property tests draw the same cases in every run. RAPID_SEED=0 draws new ones.
export RAPID_SEED ?= 1

plugins  = $(foreach name,$(1),./plugins/$(name)/longshore-transport-$(name))
PLUGINS  := $(call plugins,pipe file zmq mqtt pulsar nats rabbitmq kafka postgres sqs)
PROGRAMS := ./cmd/longshore $(PLUGINS)
# With -trimpath a plugin does not depend on its checkout's directory, so a teammate's build matches
# the lock file. The CLI keeps its paths, because it finds the checkout by them.
PLUGINFLAGS ?= -trimpath
# Separate Go modules.
TESTED_MODULES := ./examples/database-sql ./examples/redis-transport ./test/thirdparty
MODULES        := ./bench/river ./bench/watermill $(TESTED_MODULES)

TESTFLAGS := -vet=off -count=1 -timeout 30m

# These large libraries compile in half the time without optimisation and debug information. The checks
# and the go commands in their tests must all use the same flags, or they would compile them twice.
# For that reason the list has no library that make demo builds.
UNOPTIMISED := github.com/twmb/franz-go github.com/aws github.com/AthenZ k8s.io sigs.k8s.io \
	github.com/nats-io/nats-server github.com/redis github.com/IBM github.com/cloudevents gorm.io \
	github.com/bufbuild buf.build cel.dev github.com/tetratelabs github.com/quic-go
# make lint runs vet.
CHECK_FLAGS := -ldflags=-s -vet=off $(shell $(GO) env GOFLAGS) $(foreach library,$(UNOPTIMISED),'-gcflags=$(library)/...=-N -l -dwarf=false')
test test-integration test-race needs reports check lint lint-windows bench-smoke: export GOFLAGS := $(CHECK_FLAGS)

# $(call tool,NAME[,MODULE]) is the path of a pinned tool. Go keeps it in its build
# cache, which all checkouts share. actionlint has a module of its own, so that its
# dependencies do not change those of the other tools.
tool   = "$$($(PURE) $(LESS_GC) $(GO) -C $(or $(2),tools) tool -n $(1))"
BUF    = $(call tool,buf)
RUFF   := 0.17.9
MYPY   := 2.5.0
K8S    := 1.37.0
PYTHON := $(CACHE)/python/ruff-$(RUFF)-mypy-$(MYPY)-k8s-$(K8S)/bin

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  %-17s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build the CLI and the transport plugins into bin/
	@mkdir -p $(BIN)
	$(PURE) $(LESS_GC) $(GO) build -o $(BIN)/ ./cmd/longshore
	$(PURE) $(LESS_GC) $(GO) build $(PLUGINFLAGS) -o $(BIN)/ $(PLUGINS)

.PHONY: install
install: ## install the CLI and the transport plugins into GOBIN (default ~/go/bin)
	$(PURE) $(GO) install ./cmd/longshore
	$(PURE) $(GO) install $(PLUGINFLAGS) $(PLUGINS)

DIST      ?= $(BIN)/dist
DISTFLAGS ?= -trimpath -buildvcs=true
PLATFORMS ?= linux/amd64 linux/arm linux/arm64 darwin/amd64 darwin/arm64 windows/amd64

.PHONY: dist
dist: ## build release archives and checksums for PLATFORMS into bin/dist/
	@GO='$(GO)' ./tools/dist.sh '$(DIST)' '$(PLATFORMS)' $(DISTFLAGS) $(PROGRAMS)

.PHONY: docs
docs: ## build the manual as a searchable site in bin/site/ (needs Python 3.14 with venv, and npm)
	@GO='$(GO)' ./tools/site.sh . $(BIN)/site
	@echo 'To read it at http://127.0.0.1:8000/, run: python3 -m http.server -b 127.0.0.1 -d $(BIN)/site'

.PHONY: demo
demo: ## run one handler on three transports, with a plugin crash
	@mkdir -p $(BIN)
	$(PURE) $(LESS_GC) $(GO) build -o $(BIN)/ ./cmd/longshore $(call plugins,file zmq mqtt)
	$(BIN)/longshore demo

.PHONY: shop
shop: ## run examples/shop on a temporary PostgreSQL
	@mkdir -p $(BIN)
	$(PURE) $(GO) build -tags integration -o $(BIN)/ ./examples/shop ./internal/testkit/longshore-shop $(call plugins,postgres)
	@$(BIN)/longshore-shop -shop $(BIN)/shop

.PHONY: servers
servers: ## run a temporary PostgreSQL for the tutorial
	@mkdir -p $(BIN)
	$(PURE) $(GO) build -tags integration -o $(BIN)/ ./internal/testkit/longshore-shop
	@$(BIN)/longshore-shop -postgres $(BIN)/servers.env

.PHONY: kafka
kafka: ## run a temporary Kafka for the tutorial's last step (needs Java and Maven)
	@mkdir -p $(BIN)
	$(PURE) $(GO) build -tags integration -o $(BIN)/ ./internal/testkit/longshore-shop
	@$(BIN)/longshore-shop -kafka $(BIN)/kafka.env

TEST = GO='$(GO)' TESTED_MODULES='$(TESTED_MODULES)' ./tools/test.sh

.PHONY: test
test: ## run the tests that need only Go; PKG=./plugins/kafka/... runs a part
	$(if $(PKG),,$(PURE) $(GO) -C tools test $(TESTFLAGS) ./...)
	@$(TEST) default $(PKG)
	@echo 'Only make test-integration covers: PostgreSQL (journal, inbox, outbox, transport); real Kafka, Pulsar, RabbitMQ, MQTT and Redis servers; SQS and SNS on moto; programs in other languages; the console and the documentation site in a browser; installation and the tutorial; the conformance reports. make test-race adds the race detector.'

.PHONY: test-integration
test-integration: needs ## run the tests that need real servers, then make reports; PKG=./plugins/mqtt/... runs a part
	@$(TEST) integration $(PKG)
	$(if $(PKG),,@$(MAKE) --no-print-directory -o needs reports)

.PHONY: test-race
test-race: needs ## run both tiers under the race detector; PKG=./host/internal/... runs a part
	@$(TEST) race $(PKG)

.PHONY: needs
needs: ## install the programs that integration tests need (uses apt-get and sudo)
	@./tools/needs.sh

# Without -trimpath, the plugins share their compiled packages with the tests.
.PHONY: reports
reports: PLUGINFLAGS =
reports: needs build ## write a conformance report for each transport to bin/reports/
	@mkdir -p $(BIN)/reports
	$(PURE) $(GO) build -tags integration -o $(BIN)/ ./internal/testkit/mosquitto/longshore-mqtt-outside ./internal/testkit/pulsarbroker/longshore-pulsar ./internal/testkit/pulsarbroker/longshore-pulsar-outside ./internal/testkit/longshore-broker
	@./tools/reports.sh $(BIN)/reports

.PHONY: check
check: lint fresh vuln ## run lint, fresh and vuln

.PHONY: lint
lint: lint-web lint-python lint-manifest lint-windows ## run golangci-lint (on integration tests too), headerlint, actionlint and buf lint
	@set -e; lint=$(call tool,golangci-lint); for m in . $(MODULES) ./tools; do \
		echo "golangci-lint $$m"; (cd $$m && $(PURE) $(LESS_GC) GOMEMLIMIT=6GiB "$$lint" run -c $(CURDIR)/.golangci.yml ./...); done
	$(PURE) $(GO) -C tools run ./headerlint $(CURDIR)
	$(BUF) lint
	$(call tool,actionlint,tools/actionlint) .github/workflows/*.yml
	sed 's/\[\[.Program]]/plugin/' cmd/longshore/internal/scaffold/template/.github/workflows/ci.yml.tmpl | $(call tool,actionlint,tools/actionlint) -

# The packages that have files for Windows. The release check lints all packages that way.
WINDOWS_PKG ?= $(sort $(dir $(shell find . -name '.?*' -prune -o \( -name '*_windows.go' -o -name '*_windows_test.go' \) -print)))

# The linter needs only the types of the compiled packages. With -trimpath, all checkouts share them.
.PHONY: lint-windows
lint-windows: ## the part of lint that checks WINDOWS_PKG as it compiles for Windows
	lint=$(call tool,golangci-lint) && GOFLAGS="$$GOFLAGS -trimpath '-gcflags=all=-N -l -dwarf=false'" \
		GOOS=windows $(PURE) $(LESS_GC) GOMEMLIMIT=6GiB "$$lint" run $(WINDOWS_PKG)

.PHONY: lint-python
lint-python: $(PYTHON)/mypy ## the part of lint that checks the Python examples (needs python3 with venv)
	$(PYTHON)/ruff check --no-cache examples/python-worker examples/other-languages
	$(PYTHON)/mypy --strict --cache-dir .cache/mypy examples/python-worker examples/other-languages
	$(PYTHON)/ruff check --no-cache host/schemaregistry/testdata plugins/postgres/testdata plugins/pulsar/testdata plugins/rabbitmq/testdata plugins/sqs/testdata internal/testkit/moto

.PHONY: lint-manifest
lint-manifest: $(PYTHON)/mypy ## the part of lint that checks the shop's Kubernetes manifest against its schema
	./tools/manifest.sh $(PYTHON)/kubernetes-validate examples/shop/deploy/kubernetes.yaml

.PHONY: lint-web
lint-web: ## the part of lint that checks the web console, the browser tests and the Node example (needs Node.js 26 and npm)
	@./tools/web.sh >/dev/null
	.cache/web/node_modules/.bin/tsc -p tools/web
	.cache/web/node_modules/.bin/biome check --error-on-warnings --config-path tools/web host/admin/console test/console test/site tools/site/theme plugins/postgres/testdata examples/other-languages/worker.mjs

.PHONY: fresh
fresh: ## check that generated code and pages are current and the protocol is compatible
	$(BUF) breaking --against $(IMAGE)
	@GO='$(GO)' ./tools/fresh.sh $(BUF)

.PHONY: vuln
vuln: ## run govulncheck, if its database is reachable
	@./tools/vuln.sh $(call tool,govulncheck)

.PHONY: generate
generate: ## regenerate protocol code, the service file schema and the generated pages
	$(PURE) $(BUF) generate
	$(PURE) $(GO) generate ./...

.PHONY: baseline
baseline: ## record the protocol and stored files of RELEASE, a tag or commit (needs PostgreSQL)
	@GO='$(GO)' ./tools/baseline.sh $(BUF) '$(RELEASE)'

.PHONY: release-check
release-check: ## run the long checks and print one table; PARTS="crash chaos" runs some
	@GO='$(GO)' PLATFORMS='linux/386 $(filter-out linux/amd64,$(PLATFORMS))' ./tools/release-check.sh $(BIN)/release-check $(PARTS)

RUNS ?= 50

.PHONY: soak
soak: ## run the conformance suite RUNS times on a correct plugin to find flaky cases
	$(GO) test -count=$(RUNS) -timeout 2h -failfast -run '^TestHonest$$' ./internal/testkit/faulty

.PHONY: soak-mqtt
soak-mqtt: needs ## send 100,000 messages over MQTT through disconnects, broker restarts and plugin crashes
	$(GO) test -tags integration -count=1 -timeout 2h -v -run '^TestStormOverMQTT$$' ./test/e2e -soak

.PHONY: soak-pulsar
soak-pulsar: needs ## send 100,000 messages over Pulsar through broker restarts and plugin crashes
	$(GO) test -tags integration,long -count=1 -timeout 2h -v -run '^(TestStormOverPulsar|TestPulsarClusterFailover)$$' ./test/e2e -soak

KILLS      ?= 2000
BURST      ?= 20000
FAULTS     ?= 20
# PostgreSQL is the run with three replicas. It has FAULTS rounds and no share of KILLS.
# PostgresQueue is the transport postgres.
SERVERS    := MQTT Pulsar NATS RabbitMQ Kafka SQS PostgresQueue PostgreSQL
TRANSPORTS ?= Pipe File ZeroMQ $(SERVERS)
UNKNOWN_TRANSPORTS = $(filter-out Pipe File ZeroMQ $(SERVERS),$(or $(TRANSPORTS),none))

.PHONY: crash
crash: $(if $(filter $(SERVERS),$(TRANSPORTS)),needs) ## kill hosts, plugins and replicas across TRANSPORTS and check the guarantees
	$(if $(UNKNOWN_TRANSPORTS),$(error unknown transport $(UNKNOWN_TRANSPORTS): use any of Pipe File ZeroMQ $(SERVERS)))
	set -o pipefail; $(PURE) $(GO) test $(TESTFLAGS) -tags integration,long -timeout 0 -v -run "On($$(echo $(TRANSPORTS) | tr ' ' '|'))" ./test/crash \
		-seed $(or $(SEED),1) -burst $(BURST) -timers 10000 -faults $(FAULTS) -kills $$(($(KILLS) / $(words $(or $(filter-out PostgreSQL,$(TRANSPORTS)),one)))) | grep --line-buffered -v -e '^=== ' -e '^ .*--- PASS'

CLUSTERS ?= all
# How many partitions are tested at once. Each needs about a sixth of a core.
PARALLEL ?= 5
# The values of FAULTS that need root, iproute2 and nftables.
PARTITIONS = $(filter all partitions broker-% postgres-% shared-% isolated frozen,$(filter-out broker-restart,$(FAULTS)))

.PHONY: chaos
chaos: FAULTS = all
chaos: ## run a service through FAULTS on the brokers in CLUSTERS; FAULTS=everyday takes ten minutes (partitions need root)
	@./tools/needs.sh $(if $(PARTITIONS),chaos)
	set -o pipefail; $(PURE) $(GO) test $(TESTFLAGS) -tags integration -timeout 0 -parallel $(PARALLEL) -v ./test/chaos \
		-timed -clusters '$(CLUSTERS)' -faults '$(FAULTS)' | grep --line-buffered -v '^ .*--- PASS'

SEEDS   ?= 10000
HISTORY ?= false

# With -C, go test prints the output of a passing run too.
.PHONY: simulate
simulate: ## run the simulation on SEEDS seeds, starting at SEED or at a random one
	$(PURE) $(GO) test -C host/internal/testkit/simulation -vet=off -count=$(or $(REPEAT),1) -timeout 0 -run '^TestSimulation$$' -seed $(or $(SEED),0) -seeds $(SEEDS) -history=$(HISTORY)

BENCH  ?= .
ROUNDS ?= 6
SCALE  ?= 1

.PHONY: bench
bench: ## run the benchmarks that match BENCH (see docs/reference/performance.md)
	@mkdir -p $(BIN)
	$(PURE) $(GO) test -vet=off -tags integration -timeout 0 -bench '$(BENCH)' -benchtime 1x ./bench -rounds $(ROUNDS) -scale $(SCALE) | tee $(BIN)/bench.txt
	@grep -q '^ok' $(BIN)/bench.txt
	@grep -q '^Benchmark' $(BIN)/bench.txt || { echo "no benchmark matches BENCH: see docs/reference/performance.md" >&2; exit 1; }
	$(call tool,benchstat) -table .name -row /case -col /variant -ignore /round,/broker $(BIN)/bench.txt

.PHONY: bench-smoke
bench-smoke: ## check that the benchmarks still run; its figures mean nothing
	@$(MAKE) --no-print-directory bench ROUNDS=1 SCALE=0.01

.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZTIME
	@./tools/fuzz.sh $(FUZZTIME)

.PHONY: clean
clean: ## remove build output
	rm -rf $(BIN) .cache

$(PYTHON)/mypy:
	python3 -m venv $(dir $(PYTHON))
	$(PYTHON)/pip install --quiet --no-compile --disable-pip-version-check ruff==$(RUFF) mypy==$(MYPY) kubernetes-validate==$(K8S)
