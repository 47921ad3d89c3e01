# answer.sh: reply to a service's requests
mosquitto_sub -V mqttv5 -q 1 -t harbour/berths -F '%R %D %p' |
while read -r reply id question; do
  mosquitto_pub -V mqttv5 -q 1 -t "$reply" -D publish correlation-data "$id" -m '{"Berth": "pier 4"}'
done
