"""Plays Connect Four against the pretrained agent in the package: `python play.py`.

To use another run, call `muzero.load_agent("latest")` and create the environment it was trained in.
"""

import muzero

agent = muzero.load_agent("builtin:connect_four", num_simulations=100)
env = muzero.make_env("connect_four")
observation, info = env.reset()
over = False
while not over:
    print(env.render())
    if info["to_play"] == 0:
        legal = [column for column, allowed in enumerate(info["action_mask"]) if allowed]
        answer = input(f"your column {legal}, or Enter for a hint: ")
        if not answer.isdigit() or int(answer) not in legal:
            print("I would play", agent.choose(observation, info).action)
            continue
        action = int(answer)
    else:
        move = agent.choose(observation, info)
        print(f"I play {move.action}; my value estimate is {move.value:+.2f} (1 is a win)")
        action = move.action
    observation, reward, over, _, info = env.step(action)
print(env.render())
print("a draw" if reward == 0 else "you won" if info["state"].returns()[0] > 0 else "I won")
