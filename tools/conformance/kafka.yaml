# A consumer group, named in options/kafka.yaml. Give the broker several partitions per topic.
brokers: BROKER_URL
# Cases that kill the plugin wait for its session to expire.
session_timeout: 3s
