endpoints:
  in: {transport: pipe, stdio: true}
subscriptions:
  - {from: in, name: a, forward: {to: in, name: x}, max_attempts: 0}
  - {from: in, name: b, forward: {to: in, name: x}, max_attempts: -1}
  - {from: in, name: c, forward: {to: in, name: x}, max_attempts: 4294967296}
  - {from: in, name: d, forward: {to: in, name: x}, max_attempts: three}
  - {from: in, name: e, forward: {to: in, name: x}, max_attempts: 2.5}
  - {from: in, name: f, forward: {to: in, name: x}, max_attempts: "3x"}
