"""The functions of the rows. Each measures one round on one store, and returns its figures."""
