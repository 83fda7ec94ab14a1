#!/usr/bin/env python3
from runner.command import script
from runner.experiments import console

if __name__ == "__main__":
    script(console.console)
