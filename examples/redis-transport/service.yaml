# Consumes a Redis stream. Retries wait in the journal, and dead letters go to a stream.
#
#   redis-server --daemonize yes
#   go build -C examples/redis-transport -o "$PWD/bin/"
#   redis-cli XADD orders '*' p 'three loaves' 'h:shop' 'north'
#   REDIS_ADDRESS=127.0.0.1:6379 bin/longshore run examples/redis-transport/service.yaml
#   redis-cli XRANGE orders.done - +
#   redis-cli XRANGE orders.dead - +
journal: {path: bakery.db}
endpoints:
  shop: {transport: redis, settings: {address: '${env:REDIS_ADDRESS}', group: bakery, hold: 10s}}
subscriptions:
  - from: shop
    name: orders
    options: {start: beginning}
    dead_letter: {to: shop, name: orders.dead}
    exec: {command: [sh, -c, 'read -r order; [ "$order" != "no bread" ] || exit 70; echo "$order, attempt $LONGSHORE_ATTEMPT"'], trim_newline: true}
    forward: {to: shop, name: orders.done}
