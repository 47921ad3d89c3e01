# Paths are relative to the working directory.
journal: {path: retries.db}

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
    # is forwarded. This one fails for orders without an address.
    exec: {command: [grep, address], trim_newline: true}
    forward: {to: out, name: shipped}
    max_attempts: 3
    backoff: {first: 100ms, max: 5s}
    # Keep failed messages in the journal. `longshore dlq` lists and replays them.
    dead_letter: {store: true}
    on_undecodable: dead_letter
