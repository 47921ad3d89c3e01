# A consumer group, named in options/file-group.yaml.
path: "{dir}/orders.ss"
fsync: none
