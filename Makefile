# SPDX-License-Identifier: Apache-2.0
# `make demo` and `make test` need only Go. `make help` lists the other targets.

SHELL   := /bin/bash
GO      ?= go
BIN     := bin
TOOLS   := .cache/tools
PROTO   := pluginapi/proto
IMAGE   := $(PROTO)/image.binpb
FUZZTIME ?= 15s

# Only the race detector needs cgo. Everything else is built without it, so all
# other targets share their compiled packages.
PURE := CGO_ENABLED=0
# The Pulsar client in the integration tests has C code that is slow to optimise.
export CGO_CFLAGS ?= -O0
# A race-enabled program sleeps for a second at exit to catch late goroutines.
# The tests leave none running.
export GORACE ?= atexit_sleep_ms=0

PROGRAMS := ./cmd/longshore ./plugins/pipe/longshore-transport-pipe ./plugins/file/longshore-transport-file ./plugins/zmq/longshore-transport-zmq ./plugins/mqtt/longshore-transport-mqtt ./plugins/pulsar/longshore-transport-pulsar
# Separate Go modules.
MODULES := bench/watermill examples/custom-transport examples/redis-transport

# RACE is -race if cgo is enabled and a C compiler works. Set RACE= to turn it off.
RACE ?= $(shell [ "$$($(GO) env CGO_ENABLED)" = 1 ] && $$($(GO) env CC) -E -include stdlib.h - </dev/null >/dev/null 2>&1 && echo -race)
# `make lint` runs vet.
GOTEST = $(if $(RACE),,env $(PURE)) $(GO) test $(RACE) -vet=off -timeout 40m
NORACE = env $(PURE) $(GO) test -vet=off -timeout 40m

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  %-17s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build the CLI and the transport plugins into bin/
	@mkdir -p $(BIN)
	$(PURE) $(GO) build -o $(BIN)/ $(PROGRAMS)

.PHONY: install
install: ## install the CLI and the transport plugins into GOBIN (default ~/go/bin)
	$(PURE) $(GO) install $(PROGRAMS)

DIST      ?= $(BIN)/dist
DISTFLAGS ?= -trimpath -buildvcs=true
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64

.PHONY: dist
dist: ## build release archives and checksums for PLATFORMS into bin/dist/
	@GO='$(GO)' ./tools/dist.sh '$(DIST)' '$(PLATFORMS)' $(DISTFLAGS) $(PROGRAMS)

.PHONY: demo
demo: build ## run one handler on three transports, with a plugin crash
	$(BIN)/longshore demo

# Four packages run at once even on two cores, because their tests mostly wait.
.PHONY: test
test: ## run the tests that need only Go
	$(if $(RACE),,@echo "Testing without the race detector, which needs cgo and a C compiler.")
	$(GOTEST) -p 4 ./...
	cd examples/custom-transport && $(GOTEST) ./...
	$(if $(RACE),./tools/select-tests.sh norace $(NORACE))

.PHONY: test-integration
test-integration: needs ## install brokers and clients, then run the integration tests and make cards
	./tools/select-tests.sh integration $(GOTEST) -tags integration
	cd examples/redis-transport && $(GOTEST) -tags integration ./...
	$(if $(RACE),./tools/select-tests.sh integration-norace $(NORACE) -tags integration)
	@$(MAKE) --no-print-directory -o needs cards

.PHONY: needs
needs: ## install the programs that integration tests need (uses apt-get and sudo)
	@./tools/needs.sh

.PHONY: cards
cards: needs build ## write a conformance report for each transport to bin/cards/
	@mkdir -p $(BIN)/cards
	$(PURE) $(GO) build -tags integration -o $(BIN)/ ./internal/testkit/mosquitto/longshore-mqtt-outside ./internal/testkit/pulsarbroker/longshore-pulsar ./internal/testkit/pulsarbroker/longshore-pulsar-outside
	@./tools/cards.sh $(BIN)/cards

.PHONY: check
check: lint fresh vuln ## run lint, fresh and vuln

.PHONY: lint
lint: lint-web lint-python $(TOOLS)/golangci-lint $(TOOLS)/buf $(TOOLS)/actionlint ## run golangci-lint (on integration tests too), actionlint and buf lint
	$(PURE) $(TOOLS)/golangci-lint run ./...
	@set -e; for m in $(MODULES); do (cd $$m && $(PURE) $(CURDIR)/$(TOOLS)/golangci-lint run -c $(CURDIR)/.golangci.yml ./...); done
	$(TOOLS)/buf lint
	$(TOOLS)/actionlint .github/workflows/*.yml

.PHONY: lint-python
lint-python: $(TOOLS)/python/bin/mypy ## the part of lint that checks the Python worker (needs python3 with venv)
	$(TOOLS)/python/bin/ruff check --no-cache examples/python-worker
	$(TOOLS)/python/bin/mypy --strict --cache-dir .cache/mypy examples/python-worker

.PHONY: lint-web
lint-web: ## the part of lint that checks the web console (needs Node.js 20 and npm)
	@./tools/web.sh >/dev/null
	.cache/web/node_modules/.bin/tsc -p tools/web
	.cache/web/node_modules/.bin/biome check --error-on-warnings --config-path tools/web host/admin/console test/console

.PHONY: fresh
fresh: $(TOOLS)/buf ## check that generated code is current and the protocol is compatible
	$(TOOLS)/buf breaking --against $(IMAGE)
	@./tools/fresh.sh

.PHONY: vuln
vuln: $(TOOLS)/govulncheck ## run govulncheck, if its database is reachable
	@./tools/vuln.sh

.PHONY: generate
generate: $(TOOLS)/buf build ## regenerate protocol code, the schema and generated docs
	$(PURE) $(TOOLS)/buf generate
	$(PURE) $(GO) generate ./...

.PHONY: image
image: $(TOOLS)/buf ## make the current protocol the baseline for compatibility checks
	$(TOOLS)/buf build --exclude-source-info -o $(IMAGE)

RUNS ?= 50

.PHONY: soak
soak: ## run the conformance suite RUNS times on a correct plugin to find flaky cases
	$(GO) test -tags integration -count=$(RUNS) -timeout 2h -failfast -run '^TestHonest$$' ./internal/testkit/liar

.PHONY: soak-mqtt
soak-mqtt: needs ## send 100,000 messages over MQTT through disconnects, broker restarts and plugin crashes
	$(GO) test -tags integration -count=1 -timeout 2h -v -run '^TestStormOverMQTT$$' ./test/e2e -soak

.PHONY: soak-pulsar
soak-pulsar: needs ## send 100,000 messages over Pulsar through broker restarts and plugin crashes
	$(GO) test -tags integration -count=1 -timeout 2h -v -run '^(TestStormOverPulsar|TestPulsarClusterFailover)$$' ./test/e2e -soak

KILLS      ?= 2000
SEED       ?= 1
TRANSPORTS ?= Pipe File ZeroMQ MQTT Pulsar
UNKNOWN_TRANSPORTS = $(filter-out Pipe File ZeroMQ MQTT Pulsar,$(or $(TRANSPORTS),none))

.PHONY: crash
crash: $(if $(filter MQTT Pulsar,$(TRANSPORTS)),needs) ## kill hosts and plugins KILLS times across TRANSPORTS and check explain's guarantees
	$(if $(UNKNOWN_TRANSPORTS),$(error unknown transport $(UNKNOWN_TRANSPORTS): use Pipe, File, ZeroMQ, MQTT or Pulsar))
	set -o pipefail; $(NORACE) -tags integration -count=1 -timeout 0 -v -run "On($$(echo $(TRANSPORTS) | tr ' ' '|'))" ./test/crash \
		-seed $(SEED) -kills $$(($(KILLS) / $(words $(TRANSPORTS)))) | grep -v -e '^=== ' -e '^ .*--- PASS'

BENCH  ?= .
ROUNDS ?= 6
SCALE  ?= 1

.PHONY: bench
bench: $(TOOLS)/benchstat ## run the benchmarks that match BENCH (see docs/performance.md)
	@mkdir -p $(BIN)
	$(PURE) $(GO) test -vet=off -tags integration -timeout 0 -bench '$(BENCH)' -benchtime 1x ./bench -rounds $(ROUNDS) -scale $(SCALE) | tee $(BIN)/bench.txt
	@grep -q '^ok' $(BIN)/bench.txt
	@grep -q '^Benchmark' $(BIN)/bench.txt || { echo "no benchmark matches BENCH: see docs/performance.md" >&2; exit 1; }
	$(TOOLS)/benchstat -table .name -row /case -col /variant -ignore /round $(BIN)/bench.txt

.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZTIME
	@./tools/fuzz.sh $(FUZZTIME)

.PHONY: clean
clean: ## remove build output
	rm -rf $(BIN) .cache

$(TOOLS)/golangci-lint: tools/go.sum
	@mkdir -p $(TOOLS)
	cd tools && $(GO) build -o ../$(TOOLS)/golangci-lint github.com/golangci/golangci-lint/v2/cmd/golangci-lint
$(TOOLS)/buf: tools/go.sum
	@mkdir -p $(TOOLS)
	cd tools && $(GO) build -o ../$(TOOLS)/buf github.com/bufbuild/buf/cmd/buf
$(TOOLS)/govulncheck: tools/go.sum
	@mkdir -p $(TOOLS)
	cd tools && $(GO) build -o ../$(TOOLS)/govulncheck golang.org/x/vuln/cmd/govulncheck
$(TOOLS)/benchstat: tools/go.sum
	@mkdir -p $(TOOLS)
	cd tools && $(PURE) $(GO) build -o ../$(TOOLS)/benchstat golang.org/x/perf/cmd/benchstat
# A module of its own keeps its dependencies from changing those of the other tools.
$(TOOLS)/actionlint: tools/actionlint/go.sum
	@mkdir -p $(TOOLS)
	cd tools/actionlint && $(PURE) $(GO) build -o ../../$(TOOLS)/actionlint github.com/rhysd/actionlint/cmd/actionlint
$(TOOLS)/python/bin/mypy:
	python3 -m venv $(TOOLS)/python
	$(TOOLS)/python/bin/pip install --quiet --no-compile --disable-pip-version-check ruff==0.17.8 mypy==2.5.0
