"""One module per subject. `runner.experiment` explains how to add an experiment."""
