"""Rewrites README.md and pyproject.toml in the working directory for a package index.

The index shows the README without the repository, so its links need the repository's address. Only
the release workflow knows that address, and its changes are not committed.
"""

import argparse
import json
import re
from pathlib import Path

_CODE_OR_LINK = re.compile(r"```.*?```|(!?)(\[[^]]*\])\((?!\w+:|#)([^)\s]+)\)", re.DOTALL)


def published_readme(text: str, repository: str, tag: str) -> str:
    """Returns the README with absolute links, and with installation from the index."""

    def absolute(found: re.Match[str]) -> str:
        image, label, path = found.groups()
        if path is None:
            return found[0]
        return f"{image}{label}({repository}/{'raw' if image else 'blob'}/{tag}/{path})"

    text = text.replace("The project is not on PyPI. Install it from a clone,", "Install it")
    text = re.sub(r'(pip install "?)\.', r"\1muzero-trainer", text)
    return _CODE_OR_LINK.sub(absolute, text)


def project_urls(repository: str, tag: str) -> str:
    """Returns the table of links for pyproject.toml."""
    urls = {
        "Source": repository,
        "Documentation": f"{repository}/blob/{tag}/docs/README.md",
        "Changelog": f"{repository}/blob/{tag}/CHANGELOG.md",
        "Issues": f"{repository}/issues",
    }
    return "\n[project.urls]\n" + "".join(f"{name} = {json.dumps(x)}\n" for name, x in urls.items())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("repository", help="its address on GitHub")
    parser.add_argument("tag")
    options = parser.parse_args()
    readme = Path("README.md")
    text = published_readme(readme.read_text(encoding="utf-8"), options.repository, options.tag)
    readme.write_text(text, encoding="utf-8")
    with open("pyproject.toml", "a", encoding="utf-8") as project:
        project.write(project_urls(options.repository, options.tag))


if __name__ == "__main__":
    main()
