# Handles every input line with one long-running Python process.
#
#   bin/longshore run examples/python-worker/service.yaml < examples/python-worker/words.txt
journal: {path: words.db}
endpoints:
  lines: {transport: pipe, stdio: true, settings: {plain_input: true, plain_output: true}}
subscriptions:
  - from: lines
    name: words
    exec: {command: [python3, examples/python-worker/worker.py], persistent: true}
    forward: {to: lines, name: out}
