version: "2"
run:
  build-tags: [integration, long, history, emulation]
linters:
  default: none
  enable:
    - bodyclose
    - copyloopvar
    - depguard
    - errcheck
    - errorlint
    - forbidigo
    - govet
    - ineffassign
    - intrange
    - misspell
    - nilerr
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usestdlibvars
    - wastedassign
  settings:
    depguard:
      rules:
        product:
          files: ["!$test", "!**/internal/testkit/**", "!**/bench/**", "!**/host/hosttest/*.go"]
          deny:
            - {pkg: github.com/longshore-go/longshore/internal/testkit, desc: product code must not import test kits}
            - {pkg: github.com/longshore-go/longshore/host/internal/testkit, desc: product code must not import test kits}
        hosttest:
          files: ["**/host/hosttest/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/longshore-go/longshore/internal/testkit/memory
            - github.com/longshore-go/longshore/host/internal/testkit/memjournal
          deny:
            - {pkg: github.com/longshore-go/longshore/internal/testkit, desc: "users link hosttest, so it takes only the broker and the journal"}
            - {pkg: github.com/longshore-go/longshore/host/internal/testkit, desc: "users link hosttest, so it takes only the broker and the journal"}
        test-libraries:
          files: ["!**/test/thirdparty/**", "!**/bench/watermill/**"]
          deny:
            - {pkg: github.com/IBM/sarama, desc: "users would inherit it, so move the test to test/thirdparty"}
            - {pkg: github.com/cloudevents, desc: "users would inherit it, so move the test to test/thirdparty"}
            - {pkg: github.com/nats-io/nats-server, desc: "users would inherit it, so use internal/testkit/natsbroker"}
        core:
          files: ["**/core/*.go", "**/internal/fate/*.go", "!$test"]
          list-mode: strict
          allow:
            - $gostd
            - github.com/longshore-go/longshore/core
            - github.com/longshore-go/longshore/internal/text/term
        plugins:
          files: ["**/plugins/**/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/longshore-go/longshore/internal/base/backoff
            - github.com/longshore-go/longshore/internal/base/filelock
            - github.com/longshore-go/longshore/internal/base/gctune
            - github.com/longshore-go/longshore/internal/base/loglimit
            - github.com/longshore-go/longshore/internal/base/monitor
            - github.com/longshore-go/longshore/internal/base/osfile
            - github.com/longshore-go/longshore/internal/base/syserr
            - github.com/longshore-go/longshore/internal/client/deadpeer
            - github.com/longshore-go/longshore/internal/client/pgclient
            - github.com/longshore-go/longshore/internal/text/redact
          deny:
            - {pkg: github.com/longshore-go/longshore/host, desc: "plugins import only pluginapi, core and the internal packages that CONTRIBUTING.md lists"}
            - {pkg: github.com/longshore-go/longshore/internal, desc: "plugins import only pluginapi, core and the internal packages that CONTRIBUTING.md lists"}
            - {pkg: github.com/longshore-go/longshore/cmd, desc: "plugins import only pluginapi, core and the internal packages that CONTRIBUTING.md lists"}
        pluginapi:
          files: ["**/pluginapi/**/*.go", "!$test"]
          deny:
            - {pkg: github.com/longshore-go/longshore/host, desc: "imports point one way: core, pluginapi, host, cmd"}
            - {pkg: github.com/longshore-go/longshore/plugins, desc: "imports point one way: core, pluginapi, host, cmd"}
            - {pkg: github.com/longshore-go/longshore/cmd, desc: "imports point one way: core, pluginapi, host, cmd"}
        below-app:
          files: ["**/host/**/*.go", "!**/host/service/*.go", "!**/host/admin/*.go", "!$test"]
          deny:
            - {pkg: github.com/longshore-go/longshore/internal/app, desc: "internal/app runs a host as a process, so it sits above host"}
        host:
          files: ["**/host/**/*.go", "!$test"]
          deny:
            - {pkg: github.com/longshore-go/longshore/cmd, desc: "imports point one way: core, pluginapi, host, cmd"}
            - {pkg: github.com/hashicorp/go-plugin, desc: go-plugin is used in internal/plugin/process and pluginapi only}
        below-host:
          files: ["${config-path}/internal/{journal,plugin,wire,client,text,base}/**", "!$test"]
          deny:
            - {pkg: github.com/longshore-go/longshore/host$, desc: it is in a higher layer}
            - {pkg: github.com/longshore-go/longshore/internal/hostlink, desc: it is in a higher layer}
        # The layers of docs/internals/architecture.md. Each rule keeps the lower layers from importing one.
        layer-assembly:
          files: ["${config-path}/host/internal/{consume,store,pluginio,health,codec,base}/**", "!$test"]
          deny: [{pkg: github.com/longshore-go/longshore/host/internal/assembly/, desc: it is in a higher layer}]
        layer-consume:
          files: ["${config-path}/host/internal/{store,pluginio,health,codec,base}/**", "!$test"]
          deny: [{pkg: github.com/longshore-go/longshore/host/internal/consume/, desc: it is in a higher layer}]
        layer-store:
          files: ["${config-path}/host/internal/{pluginio,health,codec,base}/**", "!$test"]
          deny: [{pkg: github.com/longshore-go/longshore/host/internal/store/, desc: it is in a higher layer}]
        layer-pluginio:
          files: ["${config-path}/host/internal/{health,codec,base}/**", "!$test"]
          deny: [{pkg: github.com/longshore-go/longshore/host/internal/pluginio/, desc: it is in a higher layer}]
        layer-health:
          files: ["${config-path}/host/internal/{codec,base}/**", "!$test"]
          deny: [{pkg: github.com/longshore-go/longshore/host/internal/health/, desc: it is in a higher layer}]
        layer-codec:
          files: ["${config-path}/host/internal/base/**", "!$test"]
          deny: [{pkg: github.com/longshore-go/longshore/host/internal/codec/, desc: it is in a higher layer}]
        layer-app:
          files: ["${config-path}/internal/{journal,plugin,wire,client,text,base}/**", "!$test"]
          deny: [{pkg: github.com/longshore-go/longshore/internal/app/, desc: it is in a higher layer}]
        layer-journal:
          files: ["${config-path}/internal/{plugin,wire,client,text,base}/**", "!$test"]
          deny: [{pkg: github.com/longshore-go/longshore/internal/journal/, desc: it is in a higher layer}]
        layer-plugin:
          files: ["${config-path}/internal/{wire,client,text,base}/**", "!$test"]
          deny: [{pkg: github.com/longshore-go/longshore/internal/plugin/, desc: it is in a higher layer}]
        layer-wire:
          files: ["${config-path}/internal/{client,text,base}/**", "!$test"]
          deny: [{pkg: github.com/longshore-go/longshore/internal/wire/, desc: it is in a higher layer}]
        layer-client:
          files: ["${config-path}/internal/{text,base}/**", "!$test"]
          deny: [{pkg: github.com/longshore-go/longshore/internal/client/, desc: it is in a higher layer}]
        layer-text:
          files: ["${config-path}/internal/base/**", "!$test"]
          deny: [{pkg: github.com/longshore-go/longshore/internal/text/, desc: it is in a higher layer}]
    forbidigo:
      forbid:
        - {pattern: '^time\.After$', msg: leaks a timer in loops; use time.NewTimer}
        - {pattern: '^fmt\.Print(|f|ln)$', msg: write to a given io.Writer or a logger}
    misspell:
      ignore-rules: [mosquitto] # a broker
    revive:
      rules:
        - {name: exported}
        - {name: package-comments}
        - {name: error-naming}
        - {name: error-strings}
        - {name: receiver-naming}
        - {name: var-naming}
        - {name: context-as-argument}
        - {name: blank-imports}
        - {name: dot-imports}
    nolintlint:
      require-explanation: true
      require-specific: true
  exclusions:
    generated: strict
    rules:
      - path: _test\.go|^host/internal/testkit/rig/
        linters: [errcheck, unparam, forbidigo, revive]
      - path: ^examples/
        linters: [forbidigo]
formatters:
  enable: [gofmt, goimports]
  settings:
    goimports:
      local-prefixes: [github.com/longshore-go/longshore]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
