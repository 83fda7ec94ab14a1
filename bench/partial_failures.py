#!/usr/bin/env python3
from runner.command import script
from runner.experiments import faults

if __name__ == "__main__":
    script(stalls=faults.stalls, latency=faults.slow_disk, stability=faults.stability, operands=["--parts={}"],
           aliases={"--set": "--property"}, defaults={"jobs": "1", "conditions": ",".join(faults.CONDITIONS)})
