#!/usr/bin/env python3
from runner.command import script
from runner.experiments import security

if __name__ == "__main__":
    script(throughput=security.tls, acls=security.acls, handshakes=security.tls_handshakes, idle=security.tls_memory,
           aliases={"--binary": "--needletail"})
