"""Runs the commands of "Build from a git URL" in docs/operate/install.md, outside the checkout, and starts the result.

Usage: build_from_url.py [URL]

The default URL is this repository, at its last commit. Tests/run leaves this out, because it compiles everything.
"""

import os
import re
import sys
import tempfile
from pathlib import Path

from Support.broker import ROOT, Broker
from Support.faults.isolation import run
from Support.packaging.packages import one


def main(url: str) -> None:
    section = (ROOT / "docs/operate/install.md").read_text().partition("### Build from a git URL")[2]
    script = re.findall(r"(?s)```sh\n(.*?)```", section)[0]
    with tempfile.TemporaryDirectory() as name:
        top = Path(name)
        # SwiftPM derives the package's identity from the directory's name.
        source = top / "my broker-1.0"
        run("bash", "-ec", f'cd "$0"\n{script}', top, env=os.environ | {"URL": url, "DIR": str(source)}, timeout=3600)
        for pattern in ("needletail_*.deb", "*.oci.tar"):
            assert one(top / "dist", pattern).stat().st_size > 1 << 20
        run("tar", "-xf", one(top / "dist", "*[0-9].tar.gz"), "-C", top)
        print(run("ls", "-l", top / "dist"))

        broker = Broker(top / "broker")
        broker.program = str(one(top, "needletail-*/bin/needletail"))
        commit = run("git", "-C", source, "rev-parse", "HEAD")[:12]
        assert run(broker.program, "--version").endswith(f"(commit {commit})\n")
        try:
            run(broker.program, "produce", "t", "-b", broker.start(60).bootstrap, stdin="hello\n")
            assert run(broker.program, "consume", "t", "-b", broker.bootstrap) == "hello\n"
        finally:
            broker.kill()
    print(f"built and ran commit {commit}")


if __name__ == "__main__":
    main(sys.argv[1] if len(sys.argv) > 1 else ROOT.as_uri())
