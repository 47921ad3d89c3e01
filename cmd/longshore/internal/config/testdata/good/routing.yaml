endpoints:
  in: {transport: pipe, stdio: true}
subscriptions:
  - from: in
    name: jobs
    cloudevents: true
    ignore_unknown_types: true
    forward: {to: in, name: done}
    snooze: {delay: 1s}
    types:
      job: {http: {url: "http://localhost:8080/jobs", on_status: {503: snooze}}}
      job.exec: {exec: {command: [cat], trim_newline: true, on_exit: {3: snooze}}}
      job.done: {}
      null: {exec: cat}
