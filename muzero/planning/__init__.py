"""Plans with a graph search inside the learned model of a grid."""
