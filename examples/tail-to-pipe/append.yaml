# Appends standard input to a stream file, then writes an end-of-stream marker that
# stops live readers. Order is preserved within each subscription only.
#
#   export LOG=/tmp/harbour.ss
#   bin/longshore run examples/tail-to-pipe/append.yaml < examples/tail-to-pipe/lines.txt
endpoints:
  in: {transport: pipe, stdio: true, settings: {loopback: true}}
  harbour: {transport: file, settings: {path: "${env:LOG}", end_with_eos: true}}
defaults:
  max_attempts: 3
subscriptions:
  - from: in
    name: crane4
    forward: {to: harbour, name: cranes.4}
  - from: in
    name: crane7
    forward: {to: harbour, name: cranes.7}
  - from: in
    name: gate
    forward: {to: harbour, name: gates}
