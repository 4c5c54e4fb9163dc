"""What may be wrong with a config, section by section; `muzero.config.validate` asks them all."""
