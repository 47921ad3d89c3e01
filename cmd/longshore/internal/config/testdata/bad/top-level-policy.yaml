lossy: true
max_attempts: 3
endpoints:
  in: {transport: pipe}
subscriptions:
  - {from: in, name: a, exec: cat}
