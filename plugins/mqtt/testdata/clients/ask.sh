# ask.sh: send a request to a service
mosquitto_rr -V mqttv5 -q 1 -t harbour/berths -e ships/thalia -m '{"Ship": "Thalia", "Metres": 90}'
