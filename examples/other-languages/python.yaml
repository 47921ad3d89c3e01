# python.yaml
journal: {postgres: "${env:DATABASE_URL}", service: words}
endpoints:
  broker: {transport: mqtt, settings: {url: "mqtt://127.0.0.1:1883", client_id: words-1, session_expiry: 24h}}
subscriptions:
  - from: broker
    name: words
    exec: {command: [python3, ../python-worker/worker.py], persistent: true}
    reply: true
