"""`muzero-evaluate`: matches, episodes, solved positions, Elo ladders, Atari scores, videos."""
