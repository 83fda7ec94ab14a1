#!/usr/bin/env python3
from runner.command import script
from runner.experiments import operations, sizes

if __name__ == "__main__":
    script(throughput=sizes.replicated, rebalance=operations.reassignment, many=operations.many_partitions,
           failover=operations.failover, aliases={"--rate": "--throttle"}, defaults={"partitions": "10000"})
