"""Checks a build against one folder of ../releases. ../README.md describes such a folder."""
