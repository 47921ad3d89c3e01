journal: {path: retries.db}
endpoints:
  in: {transport: pipe, stdio: true, defaults: {keep_order: yes, by_key: customer}}
defaults: {retry: local, max_attempts: 3}
subscriptions:
  - {from: in, name: orders, exec: cat, keep_order: {hold_on_dead_letter: true}, dead_letter: {store: true}}
  - {from: in, name: returns, exec: cat, keep_order: false}
