# Cases wait for leases to expire. A shorter one would expire during a case on a busy machine.
visibility_timeout: 5s
