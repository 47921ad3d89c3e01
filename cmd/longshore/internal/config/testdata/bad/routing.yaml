endpoints: {in: {transport: pipe}}
subscriptions:
  - {from: in, name: a, types: {a: {exec: cat}}}
  - {from: in, name: b, type_header: t, type_field: t, exec: cat, types: {a: {exec: cat}}}
  - {from: in, name: c, type_header: t, ignore_unknown_types: true, exec: cat}
  - {from: in, name: d, type_field: "", types: {}}
  - {from: in, name: e, cloudevents: true, types: [a]}
  - {from: in, name: f, cloudevents: true, collect_dead_letters: {}}
journal: {path: j.db}
