# Classic queues. reports.sh substitutes the URL of the broker it starts.
url: BROKER_URL
queue_type: classic
