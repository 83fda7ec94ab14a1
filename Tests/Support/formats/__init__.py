"""Protocols and files, read and written without a client library."""
