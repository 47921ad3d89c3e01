# A group stores its position, which enables acks.
group: conform
