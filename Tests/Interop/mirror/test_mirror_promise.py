"""When `mirror promote` exits 0, the target has everything that the source had at that moment.

MIRROR_SEEDS=N runs seeds 0 to N-1. A seed fixes the sequence of changes and faults, but not the mirror's timing.
"""

import os
import random
import re
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from Support.broker import binary
from Support.features.mirroring import AUTHORIZED, RunningMirror, is_promotion, mirror, source_option
from Support.models.mirror_workload import Workload, facts, request
from Support.proxies.broker_proxy import BrokerProxy

SEEDS = range(int(os.environ.get("MIRROR_SEEDS", "1")))
LIST_GROUPS = 16
# Requests to the target: when the records are copied, and when all checks have passed.
MOMENTS = {"quiet": lambda api, _: api == LIST_GROUPS, "promotion": is_promotion}


class Migration:
    def __init__(self, source, target, proxy, running, chance):
        self.source, self.target, self.proxy, self.running = source, target, proxy, running
        self.workload = Workload(source, chance)
        self.promoter = self.interruption = None
        self.executor = ThreadPoolExecutor(1)

    def act(self, action):
        print(action)
        getattr(self if hasattr(self, action) else self.workload, action)()

    def kill_mirror(self):
        self.running.kill()

    def restart_mirror(self):
        self.running.restart()

    def copy_once(self):
        print(mirror(self.source, self.target, "--once", code=None))

    def crash_source(self):
        self.source.servers[0].restart()

    def crash_target(self):
        self.target.servers[0].restart()

    def restart_source(self):
        self.source.servers[0].restart(clean=True)

    def kill_promote(self):
        if process := self.promoter:
            process.kill()

    def plan(self, moment, actions):
        """The first promotion that reaches this moment waits there until the actions are done."""
        once = threading.Lock()

        def intercept(api, frame):
            if moment and self.promoter and MOMENTS[moment](api, frame) and once.acquire(blocking=False):
                print("at the moment:", moment)
                self.interruption = self.executor.submit(lambda: [self.act(action) for action in actions])
                self.interruption.exception()

        self.proxy.before_request = intercept

    def promote(self):
        """The exit code and the output."""
        command = [binary(), "mirror", "promote", "--all", "--quiet-for", "2s", *source_option(self.source)]
        # The workload deletes records that may not have been copied yet.
        command += ["--accept-loss", "--bootstrap", self.proxy.bootstrap]
        self.promoter = process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        try:
            output = process.communicate(timeout=90)[0]
        finally:
            process.kill()
        if self.interruption:
            self.interruption.result()
        self.promoter = None
        print(f"promote\n{output}exit code {process.returncode}")
        return process.returncode, output

    def follow_advice(self, output):
        """Does what the refusals say."""
        self.running.kill()
        self.workload.end_transaction()
        for topic in set(re.findall(r"topic (\S+): (?:it was deleted|it has more|the source no longer)", output)):
            self.target.tool("topic", "delete", topic)
        for group in set(re.findall(r"group (\S+?):? (?:has a later offset|its position in \S+ is later)", output)):
            request(self.target, "DeleteGroups", 2, groupsNames=[group])
        self.copy_once()

    def differences(self):
        starts = self.workload.log_starts()
        wanted, found = facts(self.source, starts), facts(self.target, starts)
        return {fact: (value, found.get(fact)) for fact, value in wanted.items() if found.get(fact) != value}


@pytest.mark.parametrize("seed", SEEDS)
def test_a_successful_promotion_leaves_nothing_behind(new_cluster, tmp_path, seed):
    chance = random.Random(seed)
    source, target = (new_cluster(1, AUTHORIZED | {"log.cleaner.backoff.ms": 50}) for _ in range(2))
    with BrokerProxy(target.servers[0]) as proxy, RunningMirror(source.start(), target.start(), tmp_path) as running:
        migration = Migration(source, target, proxy, running, chance)
        faults = ["kill_mirror", "restart_mirror", "copy_once", "crash_source", "crash_target", "restart_source"]
        for _ in range(60):
            migration.act(chance.choice(faults if chance.random() < 0.12 else Workload.CHANGES))
        # Usually the operator prepares, so that the promotion gets far. The last changes are left to it.
        if chance.random() < 0.8:
            migration.follow_advice(mirror(source, target, "--once", code=None))
        for _ in range(chance.randrange(4)):
            migration.act(chance.choice(Workload.CHANGES))
        moment = chance.choice([None, "quiet", "promotion", "promotion"])
        # The proxy cannot tell a running mirror's ListGroups from the promotion's.
        migration.act("restart_mirror" if chance.random() < 0.3 and moment != "quiet" else "kill_mirror")
        actions = [chance.choice(sorted(set(Workload.CHANGES)))]
        if chance.random() < 0.3:
            actions.append(chance.choice(["crash_source", "crash_target", "kill_promote"]))
        migration.plan(moment, actions)
        for _ in range(7):
            code, output = migration.promote()
            if code == 0:
                break
            if "that the promoted topic lacks" in output:
                # No later attempt may succeed. The claim must be true.
                migration.workload.end_transaction(is_committed=True)
                assert any(fact[0] == "records" for fact in migration.differences())
                return
            migration.follow_advice(output)
        assert code == 0, "the operator followed every advice, and the promotion still fails"
        assert moment is None or migration.interruption, f"no promotion reached the moment '{moment}'"

        # ACLs are not copied, and neither is a change to a topic that an earlier attempt promoted. Both are named.
        warnings = "\n".join(line for line in output.splitlines() if line.startswith("warning: "))
        excused = {"acl"} | ({"configs", "partitions", "offset", "position"} if "already promoted" in output else set())
        unnamed = {
            fact: values
            for fact, values in migration.differences().items()
            if not (fact[0] in excused and f" {fact[1]} " in warnings or f"{fact[1]} has newer commit" in warnings)
        }
        assert unnamed == {}
