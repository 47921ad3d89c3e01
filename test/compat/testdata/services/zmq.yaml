endpoints:
  queue-1: {transport: zmq, settings: {pattern: queue, bind: "ipc://${env:STREAM}/queue-1"}}
  queue-2: {transport: zmq, settings: {pattern: queue, bind: "ipc://${env:STREAM}/queue-2"}}
  queue-3: {transport: zmq, settings: {pattern: queue, bind: "ipc://${env:STREAM}/queue-3"}}
  dialed-queue: {transport: zmq, settings: {pattern: queue, connect: ["tcp://127.0.0.1:5557"]}}
  fan-out: {transport: zmq, settings: {pattern: fan-out, bind: "tcp://127.0.0.1:5556"}}
  dialed-fan-out: {transport: zmq, settings: {pattern: fan-out, connect: ["tcp://127.0.0.1:5556"]}}
  rpc: {transport: zmq, settings: {pattern: rpc, bind: "tcp://127.0.0.1:5558"}}
  again: {transport: zmq, settings: {pattern: queue, bind: "ipc://${env:STREAM}/again"}}
  out: {transport: zmq, settings: {pattern: queue, connect: ["tcp://127.0.0.1:5557"]}}
  news: {transport: zmq, settings: {pattern: fan-out, bind: "tcp://127.0.0.1:5555"}}
  dead: {transport: file, settings: {path: dead.ss}}
defaults: {lossy: true}
subscriptions:
  - from: queue-1
    name: nothing-declared
    forward: &out {to: out, name: out}
  - from: queue-2
    name: capped-with-dead-letter
    forward: *out
    max_attempts: 3
    dead_letter: &dead {to: dead, name: dead}
  - from: queue-3
    name: with-backoff
    forward: {to: news, name: news.cranes}
    max_attempts: 3
    backoff: {first: 100ms, max: 5s}
  - from: fan-out
    name: cranes.
    max_attempts: 3
    dead_letter: *dead
    forward: *out
  - from: dialed-queue
    name: jobs
    forward: *out
    retry_to: &again {to: again, name: again}
    max_attempts: 3
    dead_letter: *dead
  - from: dialed-fan-out
    name: news.
    forward: *out
    retry_to: *again
  - from: rpc
    name: rates
    forward: *out
    retry_to: *again
    max_attempts: 3
    dead_letter: *dead
  - from: again
    name: again
    forward: *out
    max_attempts: 3
    dead_letter: *dead
