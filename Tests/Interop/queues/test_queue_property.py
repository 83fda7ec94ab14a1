"""Random operations and faults lose no task. `QUEUE_SEEDS=1..50` runs other seeds, with more steps."""

import os
from contextlib import closing

import pytest

from Support.cluster import SHORT_WAITS
from Support.models.queue_scenario import BROKER_PROPERTIES, QueueScenario

FIRST, _, LAST = os.environ.get("QUEUE_SEEDS", "1").partition("..")


@pytest.mark.parametrize("seed", range(int(FIRST), int(LAST or FIRST) + 1))
def test_an_accepted_task_is_finished_or_stays_recoverable_with_its_contents(new_cluster, tmp_path, seed):
    cluster = new_cluster(1 if seed % 2 else 3, BROKER_PROPERTIES | SHORT_WAITS).start()
    with closing(QueueScenario(cluster, tmp_path, seed)) as scenario:
        scenario.run(extra_steps=20 if "QUEUE_SEEDS" in os.environ else 0)
    cluster.check_alive()
