"""A run saves which settings its commands have set."""

import yaml

from muzero.config.compose import Composer, compose
from muzero.config.downloaded import MARKER, needed_permissions
from muzero.config.store import history, load_config, plain_settings, save_changes, save_config
from muzero.train.resolve.order import adapt


def test_new_run_lists_the_names_of_its_command_only():
    command = "env=cartpole network.size=small +env.kwargs.a=1 search={max_depth:null} run_dir=a"
    composer = Composer(command.split())
    assert composer.explicit == ["env", "env.kwargs", "network.size", "search", "search.max_depth"]
    assert adapt(Composer(["env=cartpole", "seed=0"])).explicit == ["env", "seed"]


def test_resume_adds_a_setting_that_keeps_its_value(tmp_path):
    config = compose(["env=cartpole"])
    config.explicit = ["seed"]
    save_config(config, tmp_path, header="muzero-train logger.wandb_project=search.max_depth")
    assert load_config(tmp_path).explicit == ["seed"]

    resumed = load_config(tmp_path, [f"resume={tmp_path}", "search.max_depth=null"])
    assert save_changes(resumed, tmp_path, 3) == [] and len(history(tmp_path)) == 1
    assert load_config(tmp_path).explicit == ["search.max_depth", "seed"]


def test_stored_run_gets_the_names_from_its_header(tmp_path):
    settings = plain_settings(compose(["env=cartpole"]))
    del settings["explicit"]
    header = (
        "# muzero-train env=cartpole 'selfplay.temperatures=[1]' ++env.kwargs.a=1 run_dir=a\n"
        "# a note of mine: learner.batch_size=4 was worse\n"
        "# from learner step 4: search.max_depth: None -> 5, learner.num_steps: 4 -> 8\n"
    )
    (tmp_path / "config.yaml").write_text(header + yaml.safe_dump(settings))
    expected = "env env.kwargs learner.num_steps search.max_depth selfplay.temperatures"
    assert load_config(tmp_path).explicit == expected.split()


def test_names_need_no_permission_in_a_download(tmp_path):
    config = compose(["env=cartpole"])
    config.explicit = ["data.paths"]
    save_config(config, tmp_path)
    (tmp_path / MARKER).touch()
    assert needed_permissions(plain_settings(config)) == [] and not load_config(tmp_path).explicit
