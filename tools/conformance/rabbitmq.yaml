# Quorum queues. reports.sh substitutes the URL of the broker it starts.
url: BROKER_URL
