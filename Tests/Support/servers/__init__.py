"""Clusters in other layouts, and the servers that brokers talk to."""
