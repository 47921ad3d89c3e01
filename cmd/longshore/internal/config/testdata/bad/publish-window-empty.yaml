endpoints:
  in: {transport: pipe, stdio: true}
subscriptions:
  - {from: in, name: a, forward: {to: in, name: x}}
publish_window: {}
