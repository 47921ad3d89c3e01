# With a journal, a failed message is retried for about eight minutes, then kept
# as a dead letter. `longshore dlq` lists and replays dead letters.
# The journal holds dead letters and some retries, so keep it across restarts.
# Paths are relative to the working directory.
journal: {path: "service.yaml.db"}

# Stream files need no broker. `longshore plugin list` shows the other transports.
endpoints:
  in: {transport: file, settings: {path: in.ss}}
  out: {transport: file, settings: {path: out.ss}}

subscriptions:
  - from: in
    name: orders
    # A group saves its position, so a restart resumes with the unacked messages.
    options: {group: shipping}
    # The handler reads a payload from standard input. If it succeeds, its output
    # is forwarded. This one rejects orders without an address: exit status 70
    # dead-letters a message without a retry.
    exec: {command: [sh, -c, 'grep address || exit 70'], trim_newline: true}
    forward: {to: out, name: shipped}
