#!/usr/bin/env python3
from runner.command import script
from runner.experiments import transactions

if __name__ == "__main__":
    script(transactions.transactions, defaults={"bootstrap": "127.0.0.1:9092"})
