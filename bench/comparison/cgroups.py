"""Limits for a broker's memory and disk. Both use control groups (v1 or v2), and require root."""

import os
import pathlib

from .programs import run

IOPS, BANDWIDTH = 3000, 125 << 20


class ControlGroup:
    """A control group of the controller that v1 calls `controller`. `cleanup` removes it, once it is empty."""

    def __init__(self, cleanup, controller, name):
        root = pathlib.Path("/sys/fs/cgroup")
        self.is_v1 = (root / controller).exists()
        self.path = (root / controller if self.is_v1 else root) / f"sapwood-bench-{os.getpid()}-{name}"
        self.path.mkdir()
        cleanup.callback(self.path.rmdir)

    def set(self, file, value):
        (self.path / file).write_text(str(value))

    def take(self, broker):
        self.set("cgroup.procs", broker.process.pid)


class LimitedDisk:
    """A file system on a loop device, with a cgroup that limits the writes to it. `cleanup` removes both."""

    def __init__(self, cleanup, path, is_xfs):
        image = path.with_name(f"{path.name}.image")
        path.mkdir(parents=True)
        run("truncate", "--size", "16G", image)
        cleanup.callback(image.unlink)
        device = run("losetup", "--find", "--show", image).strip()
        cleanup.callback(run, "losetup", "--detach", device)
        self.block = pathlib.Path("/sys/block") / pathlib.Path(device).name
        # A cloud volume has no volatile cache, so a sync sends no flush.
        (self.block / "queue/write_cache").write_text("write through")
        cleanup.callback((self.block / "queue/write_cache").write_text, "write back")
        run(*(["mkfs.xfs"] if is_xfs else ["mkfs.ext4", "-E", "lazy_itable_init=0,lazy_journal_init=0"]), "-q", device)
        run("mount", device, path)
        cleanup.callback(run, "umount", path)
        number = (self.block / "dev").read_text().strip()
        self.group = ControlGroup(cleanup, "blkio", self.block.name)
        if self.group.is_v1:
            self.group.set("blkio.throttle.write_iops_device", f"{number} {IOPS}")
            self.group.set("blkio.throttle.write_bps_device", f"{number} {BANDWIDTH}")
        else:
            self.group.set("io.max", f"{number} wiops={IOPS} wbps={BANDWIDTH}")

    def limit(self, broker):
        self.group.take(broker)

    def written(self):
        """Returns the number of writes and of bytes so far."""
        fields = (self.block / "stat").read_text().split()
        return int(fields[4]), int(fields[6]) * 512
