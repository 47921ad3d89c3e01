# A persistent session. reports.sh substitutes the URL of the broker it starts.
url: mqtt://127.0.0.1:1883
client_id: "{case}"
session_expiry: 1h
