# Follows a stream file like tail -f. Its consumer group resumes from the last ack
# after a restart. It exits at the end-of-stream marker that append.yaml writes, so
# delete the file before you repeat the example.
#
#   export LOG=/tmp/harbour.ss
#   bin/longshore run examples/tail-to-pipe/tail.yaml
#
# Write to the file from another terminal:
#
#   bin/longshore run examples/tail-to-pipe/append.yaml < examples/tail-to-pipe/lines.txt
endpoints:
  harbour: {transport: file, settings: {path: "${env:LOG}"}}
  out: {transport: pipe, stdio: true, settings: {plain_output: true}}
subscriptions:
  - from: harbour
    name: cranes.* # a key prefix; "*" matches all keys
    options: {group: screen, start: end} # a new group reads only new records
    forward: {to: out, name: cranes}
