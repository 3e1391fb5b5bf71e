"""Finds the binary that was installed with this package."""

import importlib.metadata
import pathlib


def find_binary() -> pathlib.Path:
    """Returns the path of `sapwood`, which need not be on the PATH. Raises FileNotFoundError if it is missing."""
    # `pip install --target` puts it next to the package, and records a path that is wrong.
    candidates = [pathlib.Path(__file__).parent.parent / "bin" / "sapwood"]
    for file in importlib.metadata.files("sapwood") or []:
        if file.name == "sapwood":
            candidates.append(pathlib.Path(file.locate()))
    for candidate in candidates:
        if candidate.is_file():
            return candidate.resolve()
    raise FileNotFoundError("the package sapwood has lost its binary; install it again")
