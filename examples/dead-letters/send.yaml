# Sends each line of standard input to a ZeroMQ queue. Without a receiver, a line is
# discarded after three attempts of 5s each.
#
#   export WORK=/tmp/weighing
#   bin/longshore run examples/dead-letters/send.yaml < examples/dead-letters/containers.txt
endpoints:
  in: {transport: pipe, stdio: true, settings: {loopback: true}}
  queue: {transport: zmq, settings: {pattern: queue, connect: ["ipc://${env:WORK}/queue"]}}
subscriptions:
  - from: in
    name: containers
    forward: {to: queue, name: containers}
    max_attempts: 3
