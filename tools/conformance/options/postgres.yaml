# Cases wait for leases to expire.
group: conform
lease: 2s
