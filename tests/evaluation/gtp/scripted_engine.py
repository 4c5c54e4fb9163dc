"""A scripted GTP engine: `scripted_engine.py LOG [command=response,response ...]`.

It appends its process id and all commands to LOG. A command's responses are used in turn, and the
last one repeats. Other commands succeed with an empty response.
"""

import os
import sys
import time

script = {key: text.split(",") for key, text in (each.split("=") for each in sys.argv[2:])}
script.setdefault("final_status_list", [""])
script.setdefault("list_commands", ["\n".join(script)])
with open(sys.argv[1], "a", buffering=1) as log:
    log.write(f"pid {os.getpid()}\n")
    for line in sys.stdin:
        log.write(line)
        name = line.split()[0]
        responses = script.get(name, [""])
        response = responses.pop(0) if len(responses) > 1 else responses[0]
        if response == "CRASH":
            sys.exit("out of stones")
        if response == "HANG":
            if (child := os.fork()) != 0:
                log.write(f"pid {child}\nhanging\n")
            time.sleep(60)
        text = {"FAIL": "? not supported", "BANNER": "Welcome!"}.get(response, f"= {response}")
        print(text, end="\r\n\r\n", flush=True)
        if name == "quit":
            break
