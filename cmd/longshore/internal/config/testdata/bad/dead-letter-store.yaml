endpoints:
  in: {transport: pipe}
subscriptions:
  - {from: in, name: a, exec: cat, dead_letter: {store: true}}
  - {from: in, name: b, exec: cat, dead_letter: {store: true, to: in, name: dead}}
  - {from: in, name: c, exec: cat, dead_letter: {to: in}}
  - {from: in, name: d, exec: cat, dead_letter: {to: in, name: ""}}
  - {from: in, name: e, exec: cat, collect_dead_letters: {name: z}}
