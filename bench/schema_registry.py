#!/usr/bin/env python3
from runner.command import script
from runner.experiments import schemas

if __name__ == "__main__":
    script(schemas.schema_lookups, schemas.schema_loading, schemas.schema_validation,
           operands=["--needletail={}"], aliases={"--previous": "--baseline"})
