#!/usr/bin/env python3
from runner.command import script
from runner.experiments import shapes

if __name__ == "__main__":
    script(shapes.shapes, operands=["--shapes={}"], aliases={"--client": "--needletail"},
           defaults={"shapes": ",".join(shapes.SHAPES[:-1])})
