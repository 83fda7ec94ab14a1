#!/usr/bin/env python3
from runner.command import script
from runner.experiments import soak

if __name__ == "__main__":
    script(soak.soak, aliases={"--set": "--property"})
