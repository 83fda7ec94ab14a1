#!/usr/bin/env python3
from runner.command import script
from runner.experiments import streams

if __name__ == "__main__":
    script(joining=streams.streams_joining, failures=streams.streams_failures, operands=["--parts={}"],
           aliases={"--only": "--system"})
