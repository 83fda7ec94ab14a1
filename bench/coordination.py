#!/usr/bin/env python3
from runner.command import script
from runner.experiments import znodes

if __name__ == "__main__":
    script(throughput=znodes.znode_throughput, memory=znodes.znode_memory, election=znodes.znode_election,
           million=znodes.many_znodes,
           defaults={"parts": "throughput,memory,election", "servers": "1,3", "clients": "1,16,64",
                     "directory": "/var/tmp"})
