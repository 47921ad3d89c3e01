endpoints:
  in: {transport: pipe, env: [TZ], stdio: true, optional: false, settings: {loopback: true}}
  log:
    transport: file
    settings: {path: "${env:STREAM}/log.ss", fsync: interval, fsync_interval: 2s, torn_tail: refuse}
    defaults:
      backoff: {kind: constant, first: 1s, jitter: 0}
defaults:
  backoff: {delays: [0s, 1s, 1m]}
  workers: 2
  exec: {timeout: 10s, on_exit: {2: drop}}
subscriptions:
  - from: in
    name: orders
    exec: {command: [cat], timeout: 1m30s, trim_newline: true, on_exit: {1: dead_letter, 69: snooze, 255: give_up}}
    forward: &checked {to: log, name: checked}
    max_attempts: 3
    retry_to: {to: in, name: orders}
    dead_letter: {to: log, name: dead, causes: true}
    backoff: {first: 100ms, max: 5s}
    floor: 0s
    max_elapsed: 1h
    snooze: {delay: 30s, limit: 5, total: 10m}
    workers: 4
    by_key: partition-key
    window: {messages: 256, bytes: 1048576}
    rate_limit: {per_second: 0.5, burst: 3}
    circuit_breaker: {share: 0.25, of: 40, pause: 1s, longest: 1m, probes: 2}
    no_defaults: true
    paused: true
    on_undecodable: dead_letter
  - {from: log, name: returns, options: {group: billing}, forward: *checked, lossy: true}
