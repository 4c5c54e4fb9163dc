# The log handler shares its console with the live display, so neither garbles the other.
version: 1
formatters:
  plain:
    format: "%(message)s"
  file:
    format: "%(asctime)s %(levelname)s %(name)s: %(message)s"
handlers:
  console:
    (): muzero.metrics.progress.rich_handler
    formatter: plain
    level: INFO
  file:
    class: muzero.host.log_file.LogFile
    formatter: file
    filename: ${hydra.runtime.output_dir}/train.log
    delay: true
root:
  level: INFO
  handlers: [console, file]
disable_existing_loggers: false
