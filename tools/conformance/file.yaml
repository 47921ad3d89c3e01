# Each case gets its own stream file.
path: "{dir}/orders.ss"
