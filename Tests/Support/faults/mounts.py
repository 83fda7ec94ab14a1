"""Unmounts a file system completely, so that its next mount reads the device again."""

import subprocess
from collections.abc import Callable
from pathlib import Path

from Support.broker import eventually


def unmount_everywhere(path: Path, is_device_released: Callable[[], bool]) -> None:
    """Also removes the copies of the mount in other mount namespaces.

    `unshare --mount` and `ip netns exec` copy every mount, so an unrelated test can hold one. While a copy exists, the
    next mount shares its superblock: the page cache stays, and a file system that was shut down keeps failing.
    """
    # The kernel closes the io_uring files of a killed process a moment later.
    eventually(lambda: not subprocess.run(["umount", path], check=False).returncode, 20, what="umount")
    # Removing a mount point detaches its mounts in all namespaces; see mount_namespaces(7).
    path.rmdir()
    path.mkdir()
    eventually(is_device_released, 20, what="the release of the device")
