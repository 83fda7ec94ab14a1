#!/usr/bin/env python3
from runner.command import script
from runner.experiments import tiered_storage as tiered

if __name__ == "__main__":
    script(read=tiered.tiered_read, produce=tiered.tiered_produce, downloads=tiered.tiered_downloads,
           uploads=tiered.tiered_uploads, move=tiered.tiered_move, segments=tiered.tiered_segments,
           quiet=tiered.tiered_quiet, operands=["--needletail={}"])
