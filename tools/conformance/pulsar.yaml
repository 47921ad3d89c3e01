# A shared subscription. reports.sh substitutes the URL of the broker it starts.
url: pulsar://127.0.0.1:6650
default_subscription: conform
