#!/usr/bin/env python3
from runner.command import script
from runner.experiments import clients

if __name__ == "__main__":
    script(clients.producers, aliases={"--set": "--producer-property"})
