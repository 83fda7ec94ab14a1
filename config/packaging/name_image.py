"""Names the one image of an OCI layout, so that `docker load` and `ctr images import` tag it.

Usage: name_image.py LAYOUT NAME TAG
"""

import json
import sys
from pathlib import Path


def blob(descriptor: dict[str, str]) -> str:
    return "blobs/" + descriptor["digest"].replace(":", "/")


def main(layout: Path, name: str, tag: str) -> None:
    index = json.loads((layout / "index.json").read_text())
    [descriptor] = index["manifests"]
    descriptor["annotations"]["io.containerd.image.name"] = f"localhost/{name}:{tag}"
    (layout / "index.json").write_text(json.dumps(index))

    # Docker's classic image store reads this file instead of index.json.
    manifest = json.loads((layout / blob(descriptor)).read_text())
    entry = {
        "Config": blob(manifest["config"]),
        "RepoTags": [f"localhost/{name}:{tag}"],
        "Layers": [blob(layer) for layer in manifest["layers"]],
    }
    (layout / "manifest.json").write_text(json.dumps([entry]))


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2], sys.argv[3])
