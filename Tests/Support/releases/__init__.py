"""Data that released versions wrote, and the programs that record it."""
