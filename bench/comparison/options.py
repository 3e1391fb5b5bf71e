"""The options of this run, and the sizes that follow from them."""

import argparse

# `main` parses the command line into this.
given = argparse.Namespace()


def scaled(full, least):
    """Returns the size of a load: --scale times `full`, but at least `least`. A brief run gets `least`."""
    return least if given.brief else max(int(full * given.scale), least)


def fixed(full, brief):
    """Returns a value that --scale must not change, such as a warm-up. A brief run gets `brief`."""
    return brief if given.brief else full
