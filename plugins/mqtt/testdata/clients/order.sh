# order.sh: send one valid order and one invalid order
mosquitto_pub -V mqttv5 -q 1 -t orders -m '{"address": "Pier 4"}' -D publish user-property x-tenant acme
mosquitto_pub -V mqttv5 -q 1 -t orders -m '{"id": 7}'
