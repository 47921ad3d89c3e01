# share.sh: join a group
mosquitto_sub -V mqttv5 -q 1 -t '$share/workers/orders'
