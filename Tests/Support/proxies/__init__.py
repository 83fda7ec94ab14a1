"""Proxies between a client and a server."""
