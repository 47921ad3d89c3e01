endpoints:
  in: {transport: pipe}
subscriptions:
  - {from: in, name: a, exec: {command: [cat]}, http: {url: "http://localhost"}}
  - {from: in, name: b, exec: {command: [cat], persistent: true, split_lines: true, on_exit: {1: drop}}}
  - from: in
    name: c
    http:
      url: http://localhost
      headers: {Authorization: "secret\n", content-length: "1"}
      on_status: {429: snooze, 600: drop}
  - from: in
    name: credentials
    http: {url: "http://user:secret@localhost", token_file: token, tls_ca: ca.pem, headers: {authorization: x}}
