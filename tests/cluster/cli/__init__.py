"""drax-cli, as a user at a terminal and as a script see it."""
