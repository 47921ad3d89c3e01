endpoints:
  kept: {transport: mqtt, settings: {url: "mqtts://127.0.0.1", client_id: harbour, clean_start: false, session_expiry: 24h}}
  fresh: {transport: mqtt, settings: {url: "mqtts://127.0.0.1", client_id: harbour-tools, clean_start: true}}
defaults: {lossy: true}
subscriptions:
  - from: kept
    name: orders/nothing-declared
    forward: &out {to: kept, name: archive/orders}
  - from: kept
    name: orders/capped-with-dead-letter
    forward: *out
    max_attempts: 3
    dead_letter: &dead {to: kept, name: dead/orders}
  - from: kept
    name: orders/exactly-once
    options: {qos: 2}
    forward: *out
    max_attempts: 3
    backoff: {first: 100ms, max: 5s}
  - from: kept
    name: orders/shared
    options: {group: workers}
    forward: *out
    max_attempts: 3
    dead_letter: *dead
  - from: kept
    name: orders/at-most-once
    options: {qos: 0}
    forward: *out
    max_attempts: 3
    dead_letter: *dead
  - from: kept
    name: cranes/+/load
    options: {filter: true}
    forward: *out
    retry_to: &again {to: kept, name: again/load}
    max_attempts: 3
    dead_letter: *dead
  - from: fresh
    name: visits/nothing-declared
    forward: *out
