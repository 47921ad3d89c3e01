# Cases run in parallel, and members of one group would rebalance each other.
group: "conform-{case}"
