endpoints: {in: {transport: pipe}}
subscriptions:
  - from: in
    name: orders
    type_header: type
    types:
      order.placed: {exec: cat, http: {url: "http://localhost"}}
      order.paid: {exec: {command: [cat], split_lines: true, on_exit: {3: snooze}}}
      order.sent: {http: {url: "http://localhost", headers: {Content-Length: 1}}}
      order.lost: {exec: cat, max_attempts: 3}
      order.held: ./hold
      order.done: {}
      null: {exec: cat}
      "null": {exec: cat}
      "\e[2J": {exec: cat}
