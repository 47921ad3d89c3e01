endpoints:
  in: {transport: pipe}
service_defaults: true
subscriptions:
  - {from: in, name: a, exec: cat}
