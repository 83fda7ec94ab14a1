"""Packages, images and the systems that run them."""
