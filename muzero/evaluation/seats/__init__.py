"""Agents, matches and exact exploitability for games with seats."""
