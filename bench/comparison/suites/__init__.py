"""Each module or package here is a suite of bench/compare, and its docstring is the help. It defines:

    BROKERS       the brokers that it measures by default
    PARTS         functions by name; each takes a `Trial`, and returns its figures by name, each a number or a `report.WithFloor`

It may also define:

    ROUNDS        the default number of rounds, instead of 3
    BRIEF_PARTS   the parts that --brief runs, instead of all
    HAS_CASES     its figures are named "case: figure", and each case is a row of the table
    KEEPS_FILES   the directories of its trials are deleted only at the end

tests/tests/system/comparison.rs runs every suite briefly.
"""
