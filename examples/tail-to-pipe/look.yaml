# Prints every record of a stream file with its key and sequence number. It has no
# consumer group, so it stores no position.
#
#   export LOG=/tmp/harbour.ss
#   bin/longshore run examples/tail-to-pipe/look.yaml
endpoints:
  harbour: {transport: file, settings: {path: "${env:LOG}", existing_only: true}}
  out: {transport: pipe, stdio: true}
subscriptions:
  - from: harbour
    name: "*"
    options: {replay: true} # add start to replay from a timestamp
    exec: {command: [sh, -c, 'printf "%s %s: " "$LONGSHORE_NAME" "$LONGSHORE_HEADER_STREAM_SEQUENCE"; cat']}
    forward: {to: out, name: all}
    retry_to: {to: out, name: again} # copies cannot be published to a wildcard
