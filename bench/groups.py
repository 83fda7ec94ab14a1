#!/usr/bin/env python3
from runner.command import script
from runner.experiments import groups

if __name__ == "__main__":
    script(commits=groups.offset_commits, members=groups.group_rebalance, joining=groups.group_joining,
           groups=groups.group_heartbeats, compaction=groups.compaction, aliases={"--broker": "--needletail"})
