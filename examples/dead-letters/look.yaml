# Prints each dead letter with its sequence number, attempt count and error.
#
#   export WORK=/tmp/weighing
#   bin/longshore run examples/dead-letters/look.yaml
endpoints:
  dead: {transport: file, settings: {path: "${env:WORK}/dead.ss", existing_only: true}}
  out: {transport: pipe, stdio: true, settings: {plain_output: true}}
subscriptions:
  - from: dead
    name: containers
    options: {replay: true}
    exec:
      command:
        - sh
        - -c
        - |
          read -r name _
          echo "$LONGSHORE_HEADER_STREAM_SEQUENCE: $name, $LONGSHORE_HEADER_X_LONGSHORE_ATTEMPTS attempts, ${LONGSHORE_HEADER_X_LONGSHORE_REASON##*: }"
      trim_newline: true
      on_exit: {70: drop}
    forward: {to: out, name: containers}
    max_attempts: 1 # do not retry dead letters
