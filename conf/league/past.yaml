folder: run # also against copies of its past, kept in the run's folder
