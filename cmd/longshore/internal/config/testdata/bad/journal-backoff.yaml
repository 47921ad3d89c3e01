journal: {path: retries.db}
endpoints:
  in: {transport: pipe}
subscriptions:
  - {from: in, name: a, exec: cat, backoff: {delays: [0s]}}
