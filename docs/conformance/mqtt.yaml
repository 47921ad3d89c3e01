# Settings for `longshore conform` with a session that the server keeps. The card is
# made with a Mosquitto of its own in place of this port, and what is published is
# collected by internal/testkit/mosquitto/longshore-mqtt-outside.
url: mqtt://127.0.0.1:1883
client_id: "{case}"
clean_start: false
session_expiry: 1h
