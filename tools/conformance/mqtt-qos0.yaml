# QoS 0, set in options/mqtt-qos0.yaml. reports.sh substitutes the URL.
url: mqtt://127.0.0.1:1883
client_id: "{case}"
max_packet_size: 1048576
