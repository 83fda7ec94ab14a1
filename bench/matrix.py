#!/usr/bin/env python3
from runner.command import script
from runner.experiments import sizes

if __name__ == "__main__":
    script(sizes.matrix, sizes.startup)
