"""Wrappers of the real clients and of our own tools."""
