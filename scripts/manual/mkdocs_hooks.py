"""MkDocs hooks that let the manual link to files outside docs/, as it does on GitHub.

The README, the examples and a few other files become pages under `repository/`. Links are written
relative to their file in the repository, and are translated here. A link to any other file outside
docs/ is left unchanged, so that the strict build reports it.
"""

import json
import posixpath
import re
from pathlib import Path
from typing import Any

import griffe
from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page

ROOT = Path(__file__).resolve().parents[2]
INCLUDED = ("*.md", "LICENSE", "CITATION.cff", "examples/*.py", "examples/*.ipynb")
LANGUAGES = {".py": "python", ".cff": "yaml"}
_CODE_OR_LINK = re.compile(r"```.*?```|\]\((?!\w+:)([^)#\s]+)(#[^)\s]*)?\)", re.DOTALL)


def included_pages() -> dict[str, str]:
    """Maps the repository path of each included file to its path in the site."""
    paths = sorted(path.relative_to(ROOT) for each in INCLUDED for path in ROOT.glob(each))
    return {
        path.as_posix(): f"repository/{path.with_suffix('.md').as_posix().lower()}"
        for path in paths
    }


def as_markdown(path: Path) -> str:
    """Renders a Markdown file, a notebook or a source file as a page."""
    text = path.read_text(encoding="utf-8")
    if path.suffix == ".md":
        return text
    if path.suffix != ".ipynb":
        return f"# {path.name}\n\n````{LANGUAGES.get(path.suffix, 'text')}\n{text}````\n"
    cells = [(cell["cell_type"], "".join(cell["source"])) for cell in json.loads(text)["cells"]]
    return "\n\n".join(
        f"```python\n{source}\n```" if kind == "code" else source for kind, source in cells
    )


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Adds the included files as pages."""
    for source, page in included_pages().items():
        content, inclusion = as_markdown(ROOT / source), InclusionLevel.NOT_IN_NAV
        files.append(File.generated(config, page, content=content, inclusion=inclusion))
    return files


def on_page_markdown(markdown: str, page: Page, **_: Any) -> str:
    """Translates a page's links from repository paths to site paths."""
    pages, uri = included_pages(), page.file.src_uri
    source = next((path for path, each in pages.items() if each == uri), f"docs/{uri}")

    def translate(match: re.Match[str]) -> str:
        if match[1] is None:
            return match[0]
        target = posixpath.normpath(posixpath.join(posixpath.dirname(source), match[1]))
        if target not in pages and not target.startswith("docs/"):
            return match[0]
        target = pages.get(target, target.removeprefix("docs/"))
        return f"]({posixpath.relpath(target, posixpath.dirname(uri) or '.')}{match[2] or ''})"

    return _CODE_OR_LINK.sub(translate, markdown)


class DoctestExamples(griffe.Extension):
    """Renders `Example:` sections as code. Griffe does so only for `Examples:`."""

    def on_instance(self, *, obj: griffe.Object, **_: Any) -> None:
        """Renames the section in an object's docstring."""
        if obj.docstring is not None:
            obj.docstring.value = re.sub(r"(?m)^Example:$", "Examples:", obj.docstring.value)
