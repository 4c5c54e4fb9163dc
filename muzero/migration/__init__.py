"""Brings what any release saved up to date when it is loaded. No file is changed.

This is the only code that knows what earlier releases saved. It works on plain data and imports
nothing else of the project, so a change there cannot alter what an old value means.
"""
