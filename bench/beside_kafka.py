#!/usr/bin/env python3
from runner.command import script
from runner.experiments import kafka_tools

if __name__ == "__main__":
    script(kafka_tools.one_broker, aliases={"--old": "--baseline"},
           defaults={"brokers": "1,3", "rounds": "5", "seconds": "10"})
