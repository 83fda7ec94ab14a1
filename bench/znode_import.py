#!/usr/bin/env python3
from runner.command import script
from runner.experiments import znodes

if __name__ == "__main__":
    script(znodes.znode_import)
