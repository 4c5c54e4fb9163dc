"""A run's log file on a full disk and in the C locale."""

import logging
import os
import subprocess
import sys

import pytest

from muzero.host.log_file import LogFile


@pytest.mark.skipif(not os.path.exists("/dev/full"), reason="needs a device that is always full")
def test_full_disk_is_reported_in_one_line(capfd):
    handler = LogFile("/dev/full", delay=True)
    for number in range(100):
        handler.handle(logging.makeLogRecord({"msg": f"record {number}"}))
    handler.close()
    assert capfd.readouterr().err == "/dev/full cannot be written: No space left on device\n"


def test_log_is_utf_8_in_any_locale(tmp_path):
    program = (
        "import logging, sys; from muzero.host.log_file import LogFile\n"
        "LogFile('log').handle(logging.makeLogRecord({'msg': chr(30849) + ' ' + sys.argv[1]}))"
    )
    environment = os.environ | {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    command = [sys.executable, "-c", program, "Bücher"]
    subprocess.run(command, cwd=tmp_path, env=environment, check=True)
    assert (tmp_path / "log").read_text(encoding="utf-8") == "碁 Bücher\n"
