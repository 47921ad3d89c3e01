# Classic queues. reports.sh substitutes the URL of the broker it starts.
url: BROKER_URL
auto_create: true
queue_type: classic
