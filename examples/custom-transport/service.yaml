# Runs a service on the transport in this directory.
#
#   go build -C examples/custom-transport -o "$PWD/bin/"
#   bin/longshore run examples/custom-transport/service.yaml
endpoints:
  numbers: {transport: tick, settings: {count: 4}}
  out: {transport: pipe, stdio: true, settings: {plain_output: true}}
subscriptions:
  - from: numbers
    name: numbers
    exec: {command: [sh, -c, 'n=$(cat); echo "$n squared is $((n * n))"'], trim_newline: true}
    forward: {to: out, name: squares}
