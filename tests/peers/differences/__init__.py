"""Every known difference between our programs and the originals, with its reason.

Each module of this package has a dictionary DIFFERENCES, from the name of a comparison to its rows. A difference that is not listed
fails its test, and so does a case or a finding of a row that is no longer seen. compare.py shows the forms of findings, which say
what ours does. A star stands for any text.

scripts/differences makes a part of the manual from the reasons, under the first line of each module's docstring.
"""
import importlib
import pkgutil

MODULES = {module.name: importlib.import_module(f"{__name__}.{module.name}").DIFFERENCES
           for module in pkgutil.iter_modules(__path__) if module.name != "row"}
DIFFERENCES = {suite: rows for suites in MODULES.values() for suite, rows in suites.items()}
assert len(DIFFERENCES) == sum(map(len, MODULES.values())), "two modules describe the same comparison"
