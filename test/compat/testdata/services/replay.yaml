endpoints:
  log: {transport: file, settings: {path: "${env:STREAM}/log.ss", existing_only: true}}
  out: {transport: pipe, stdio: true, settings: {plain_output: true}}
defaults: {lossy: true}
subscriptions:
  - from: log
    name: "*"
    options: {replay: true}
    exec:
      command: [sh, -c, 'echo "$LONGSHORE_NAME $(cat)" $(env | grep ^LONGSHORE_HEADER_ | LC_ALL=C sort | cut -c18-)']
      trim_newline: true
    forward: {to: out, name: out}
    max_attempts: 1
    retry_to: {to: log, name: again}
