endpoints:
  cluster: {transport: pulsar, settings: {url: "pulsar+ssl://127.0.0.1", default_subscription: harbour}}
defaults: {lossy: true}
subscriptions:
  - from: cluster
    name: nothing-declared
    forward: &out {to: cluster, name: archive}
  - from: cluster
    name: capped-with-dead-letter
    forward: *out
    max_attempts: 3
    dead_letter: &dead {to: cluster, name: dead-orders}
  - from: cluster
    name: key-shared-with-backoff
    options: {type: key_shared}
    forward: *out
    max_attempts: 3
    backoff: {first: 100ms, max: 5s}
    dead_letter: *dead
  - from: cluster
    name: capped-by-time
    forward: *out
    max_elapsed: 1h
    dead_letter: *dead
  - from: cluster
    name: with-ack-timeout
    options: {ack_timeout: 10s}
    forward: *out
    max_attempts: 3
    dead_letter: *dead
  - from: cluster
    name: exclusive
    options: {type: exclusive}
    forward: *out
  - from: cluster
    name: failover-with-ack-timeout
    options: {type: failover, ack_timeout: 10s}
    forward: *out
