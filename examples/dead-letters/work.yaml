# Weighs containers from a ZeroMQ queue. ZeroMQ cannot requeue, so retries are copies
# sent to the service's own queue. After three attempts, a container is dead-lettered
# to a stream file.
#
#   make build
#   export WORK=/tmp/weighing && mkdir -p $WORK
#   bin/longshore run examples/dead-letters/work.yaml
#
# Stop it with Ctrl-C. Send containers from another terminal with the same WORK:
#
#   bin/longshore run examples/dead-letters/send.yaml < examples/dead-letters/containers.txt
#
# Print the dead letters:
#
#   bin/longshore run examples/dead-letters/look.yaml
endpoints:
  queue: {transport: zmq, settings: {pattern: queue, bind: "ipc://${env:WORK}/queue"}}
  dead: {transport: file, settings: {path: "${env:WORK}/dead.ss"}}
subscriptions:
  - from: queue
    name: containers
    exec:
      command:
        - sh
        - -c
        - |
          read -r name tons
          [ "${tons:-0}" -gt 0 ] || { echo "no weight for $name" >&2; exit 75; } # a retry
    max_attempts: 3
    dead_letter: {to: dead, name: containers, causes: true}
    on_undecodable: dead_letter
