# Development tasks. `make help` lists them.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

VERSION := $(shell cat .python-version)
FITS := import platform, sys; sys.exit(not platform.python_version().startswith("$(VERSION)."))
PYTHON ?= python$(VERSION)
COMMA := ,
VENV := .venv
BIN := $(VENV)/bin
STAMP := $(VENV)/.installed
# Box2D is built from source, so its tests run only where SWIG is installed.
EXTRAS ?= $(if $(shell command -v swig),box2d$(COMMA))dev,docs,tensorboard,atari,mujoco,dmcontrol,minatar,minari,popgym,pettingzoo,hub,onnx,oracle,plots,solver,chess,sweep

# One thread per process: tests run in parallel, and each PyTorch process would use every core.
# Containers often disable bytecode caching; without it, hundreds of processes would recompile the source.
TEST_ENV := OMP_NUM_THREADS=1 MKL_NUM_THREADS=1 OPENBLAS_NUM_THREADS=1 PYTHONDONTWRITEBYTECODE=

# Material for MkDocs would print a notice about its successor in every build.
export NO_MKDOCS_2_WARNING := 1

# Many tests mostly wait and some take a minute, so use one worker more than cores, with work stealing.
TEST_WORKERS ?= 3

.PHONY: help setup train test test-medium test-slow test-gpu test-bounds check format docs site docs-serve config-docs bench clean

help:  ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

setup: $(STAMP)  ## create .venv with all development dependencies (PYTHON=... selects the interpreter)

$(STAMP): pyproject.toml constraints.txt .python-version
	@"$(PYTHON)" -c '$(FITS)' 2>/dev/null || { echo "$(PYTHON) is missing or is not Python $(VERSION);" \
		"install that version, or select it: make setup PYTHON=/path/to/python" >&2; exit 1; }
	@[ ! -e $(VENV) ] || $(BIN)/python -c '$(FITS)' 2>/dev/null || { echo "$(VENV) does not have" \
		"Python $(VERSION); remove it with \`make clean\`, and try again" >&2; exit 1; }
	[ -x $(BIN)/python ] || "$(PYTHON)" -m venv $(VENV)
	$(BIN)/python -m pip install --quiet -c constraints.txt torch
	$(BIN)/python -m pip install --quiet -c constraints.txt -e ".[$(EXTRAS)]"
	$(if $(findstring dmcontrol,$(EXTRAS)),$(BIN)/python -m pip install --quiet -c constraints.txt --no-deps dm-control)
	@touch $@

train: setup  ## train MuZero on the puzzle of the tutorial
	$(BIN)/muzero-train env=gym env.id=examples.warehouse:Warehouse-v0 replay.max_env_steps=10000

test: setup  ## run the quick tests
	$(TEST_ENV) $(BIN)/python -m pytest -q -n $(TEST_WORKERS) --dist worksteal -m "not medium and not slow"

test-medium: setup  ## run the tests that take seconds each, mostly short training runs
	$(TEST_ENV) $(BIN)/python -m pytest -q -n $(TEST_WORKERS) --dist worksteal -m "medium and not slow"

test-slow: setup  ## run the slow tests (learning, packaging, the manual) and property tests with fresh examples
	$(TEST_ENV) $(BIN)/python -m pytest -q -m slow
	$(TEST_ENV) HYPOTHESIS_PROFILE=fresh $(BIN)/python -m pytest -q -n $(TEST_WORKERS) -m "hypothesis and not slow"

test-gpu: setup  ## on an NVIDIA GPU: run the device tests, then time 200 steps of two recipes
	@$(BIN)/python -c 'import sys, torch; torch.cuda.is_available() or sys.exit("PyTorch finds no GPU; see docs/scaling.md")'
	$(TEST_ENV) $(BIN)/python -m pytest -q -m gpu
	$(BIN)/python scripts/check_gpu.py

test-bounds:  ## run the core tests with the lowest and the newest allowed dependencies
	$(TEST_ENV) "$(PYTHON)" scripts/check_bounds.py

check: setup  ## check lint, formatting, types and import rules
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy
	$(BIN)/lint-imports

format: setup  ## format the code
	$(BIN)/ruff check --fix .
	$(BIN)/ruff format .

docs: config-docs  ## regenerate the settings reference, then build the manual
	$(MAKE) site

site: setup  ## build the manual in site/; any warning is an error
	$(BIN)/mkdocs build

docs-serve: config-docs  ## serve the manual on localhost, with search and live reload
	$(BIN)/mkdocs serve

config-docs: setup  ## regenerate docs/configuration.md from the schema
	$(BIN)/python scripts/make_config_docs.py

bench: setup  ## run the benchmarks, except the learning comparisons of bench_suite.py
	@shopt -s nullglob; for script in scripts/bench_*.py; do \
		[[ "$$script" != scripts/bench_suite.py ]] || continue; echo "== $$script"; $(TEST_ENV) $(BIN)/python "$$script"; done

clean:  ## remove the virtual environment, caches and build results (runs/ stays)
	rm -rf $(VENV) build dist site .mypy_cache .pytest_cache .ruff_cache .hypothesis .import_linter_cache
	find . -name __pycache__ -type d -prune -exec rm -rf {} +
