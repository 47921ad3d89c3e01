# Consumes a Redis stream. The server counts the attempts.
#
#   redis-server --daemonize yes
#   go build -C examples/redis-transport -o "$PWD/bin/"
#   redis-cli XADD orders '*' p 'three loaves' 'h:shop' 'north'
#   REDIS_ADDRESS=127.0.0.1:6379 bin/longshore run examples/redis-transport/service.yaml
#   redis-cli XRANGE orders.done - +
#   redis-cli XRANGE orders.dead - +
endpoints:
  shop: {transport: redis, settings: {address: '${env:REDIS_ADDRESS}', group: bakery, hold: 10s}}
subscriptions:
  - from: shop
    name: orders
    options: {start: beginning}
    max_attempts: 3
    backoff: {first: 200ms, max: 5s}
    dead_letter: {to: shop, name: orders.dead}
    on_undecodable: dead_letter
    exec: {command: [sh, -c, 'read -r order; [ "$order" != "no bread" ] && echo "$order, attempt $LONGSHORE_ATTEMPT"'], trim_newline: true}
    forward: {to: shop, name: orders.done}
