endpoints:
  in: {transport: pipe, stdio: true, settings: {loopback: true}}
  log:
    transport: file
    settings: {path: "${env:STREAM}/log.ss", beacon_interval: 1024, rotate: {bytes: 2048, keep: 2}}
defaults: {max_attempts: 1, lossy: true}
subscriptions:
  - {from: in, name: orders, forward: {to: log, name: orders}}
  - {from: in, name: retired, forward: {to: log, name: retired}}
  - from: in
    name: bad
    exec: {command: [sh, -c, "exit 70"]}
    dead_letter: {to: log, name: dead, causes: true}
