"""The one factor for how long the fixtures wait, for a debug build or a busy machine."""

import os

_SCALE: float = float(os.environ.get("TEST_TIME_SCALE") or 1)


def scaled(seconds: float) -> float:
    return seconds * _SCALE
