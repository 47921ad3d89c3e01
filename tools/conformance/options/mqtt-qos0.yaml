# At-most-once delivery, without acks.
qos: 0
