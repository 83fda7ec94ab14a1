"""Failing networks, disks, clocks and system calls."""
