# @package _global_
# No preset. Without an explicit choice, replay.max_env_steps=N on the command line picks one.
{}
