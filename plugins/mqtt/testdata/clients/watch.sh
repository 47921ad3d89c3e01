# watch.sh: print the service's output and dead letters
mosquitto_sub -V mqttv5 -q 1 -t addresses -t 'dead/#' -F '%t %p [%P]'
