# Other settings use the schema's defaults.
cuda_graph: null
