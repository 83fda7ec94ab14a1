#!/usr/bin/env python3
from runner.command import script
from runner.experiments import distance

if __name__ == "__main__":
    script(distance.distance, operands=["--side={0}={0}"])
