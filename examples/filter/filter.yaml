# A Unix filter with retries: runs a command for each input line and prints its
# output. It has no journal, so a line that keeps failing stops the run with status 6.
#
#   bin/longshore run examples/filter/filter.yaml < examples/filter/words.txt
endpoints:
  lines: {transport: pipe, stdio: true, settings: {plain_input: true, plain_output: true}}
subscriptions:
  - from: lines
    name: words
    exec: {command: [examples/filter/translate.sh], timeout: 5s, trim_newline: true}
    forward: {to: lines, name: out}
    # Without a limit, each line gets one attempt.
    max_attempts: 3
    backoff: {first: 50ms, max: 1s}
