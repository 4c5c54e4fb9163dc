"""Play OpenSpiel board games against a trained agent, watch it play, and inspect its search."""
