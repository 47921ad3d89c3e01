version: "2"
run:
  timeout: 30m
  build-tags: [integration, history]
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
          files: ["!$test", "!**/internal/testkit/**", "!**/bench/**"]
          deny:
            - {pkg: github.com/longshore-go/longshore/internal/testkit, desc: product code must not import test kits}
        test-libraries:
          files: ["!**/test/thirdparty/**", "!**/bench/watermill/**"]
          deny:
            - {pkg: github.com/IBM/sarama, desc: "users would inherit it, so move the test to test/thirdparty"}
            - {pkg: github.com/cloudevents, desc: "users would inherit it, so move the test to test/thirdparty"}
            - {pkg: github.com/nats-io/nats-server, desc: "users would inherit it, so use internal/testkit/natsbroker"}
        core:
          files: ["**/core/*.go", "!$test"]
          list-mode: strict
          allow:
            - $gostd
            - github.com/longshore-go/longshore/core
            - github.com/longshore-go/longshore/internal/fate
        plugins:
          files: ["**/plugins/**/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/longshore-go/longshore/internal/base/backoff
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
      - path: _test\.go
        linters: [errcheck, unparam, forbidigo, revive]
      - text: "SA1019: .* is deprecated: It is internal to the host" # deprecated only for users
        linters: [staticcheck]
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
