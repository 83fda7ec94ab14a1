pytest_plugins = ["Support.costs", "Support.selection"]
