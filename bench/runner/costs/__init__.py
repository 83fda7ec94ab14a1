"""The loads of the experiments in `experiments/feature_costs.py`."""
