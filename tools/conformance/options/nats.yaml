# Cases wait for leases to expire.
group: conform
ack_wait: 3s
