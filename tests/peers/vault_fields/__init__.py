"""The tables of test_peer_vault_fields.py. Each module other than table.py has a list ENGINES, and is found by itself."""
import importlib
import pkgutil

ENGINES = [engine for module in pkgutil.iter_modules(__path__) if module.name != "table"
           for engine in importlib.import_module(f"{__name__}.{module.name}").ENGINES]
