endpoints:
  in: {transport: pipe}
subscriptions:
  - {from: in, name: a, exec: cat, retry: native}
  - {from: in, name: b, exec: cat, retry: true}
  - {from: in, name: c, exec: cat, retry: {max_attempts: 3}}
  - {from: in, name: d, exec: cat, keep_order: customer}
  - {from: in, name: e, exec: cat, keep_order: [true]}
  - {from: in, name: f, exec: cat, keep_order: {hold_on_deadletter: true}}
