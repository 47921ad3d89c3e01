# sidecar.yaml
journal: {postgres: "${env:DATABASE_URL}", service: shipping}
endpoints:
  broker: {transport: postgres, settings: {url: "${env:DATABASE_URL}"}}
subscriptions:
  - from: broker
    name: orders
    options: {group: shipping}
    http: {url: "http://127.0.0.1:8080/orders"}
    circuit_breaker: {}
