"""Bundles a page into a single HTML document and computes its Content Security Policy."""

import base64
import hashlib
import re
from importlib.resources import files

_STYLE = re.compile(r'<link rel="stylesheet" href="([\w.]+)">')
_SCRIPT = re.compile(r'<script src="([\w.]+)"></script>')


def read_page(name: str, package: str = "muzero.play") -> str:
    """Return a page's HTML with its styles and scripts inlined, so that it loads nothing else.

    Args:
        package: The package whose `page` directory has it. It may use the files of this one's too.
    """
    own, shared = (files(each) / "page" for each in (package, "muzero.play"))

    def part(file: str) -> str:
        folder = own if own.joinpath(file).is_file() else shared
        return folder.joinpath(file).read_text(encoding="utf-8")

    page = _STYLE.sub(lambda match: f"<style>\n{part(match[1])}</style>", part(name))
    return _SCRIPT.sub(lambda match: f"<script>\n{part(match[1])}</script>", page)


def content_security_policy(page: str) -> str:
    """Return a policy that allows only the page's own scripts, styles and server."""

    def hashes(tag: str) -> str:
        parts = re.findall(rf"<{tag}>(.*?)</{tag}>", page, re.DOTALL)
        digests = (hashlib.sha256(part.encode()).digest() for part in parts)
        return " ".join(f"'sha256-{base64.b64encode(digest).decode()}'" for digest in digests)

    return (
        f"default-src 'none'; script-src {hashes('script')}; style-src {hashes('style')}; "
        "connect-src 'self'; "
        "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    )
