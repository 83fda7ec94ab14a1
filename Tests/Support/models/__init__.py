"""Workloads, and models of what they must read back."""
