# node.yaml
journal: {postgres: "${env:DATABASE_URL}", service: billing}
endpoints:
  broker: {transport: postgres, settings: {url: "${env:DATABASE_URL}"}}
subscriptions:
  - from: broker
    name: sales
    options: {group: billing}
    exec: {command: [node, worker.mjs], persistent: true}
    forward: {to: broker, name: invoices}
