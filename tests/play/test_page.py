"""Static checks of the pages: they are self-contained and internally consistent."""

import base64
import hashlib
import re
from html.parser import HTMLParser

import pytest

from muzero.play.api import EPISODE, GAME
from muzero.play.document import content_security_policy, read_page

PAGES = {api.page: api for api in (GAME, EPISODE)}
VOID = {"meta", "link", "input", "br", "hr", "img"}


class Reader(HTMLParser):
    """Collects elements and checks that tags nest."""

    def __init__(self):
        super().__init__()
        self.elements, self.open = [], []

    def handle_starttag(self, tag, attrs):
        self.elements.append((tag, dict(attrs)))
        if tag not in VOID:
            self.open.append(tag)

    def handle_endtag(self, tag):
        assert self.open.pop() == tag


@pytest.fixture(params=PAGES)
def name(request):
    return request.param


@pytest.fixture
def page(name):
    return read_page(name)


@pytest.fixture
def elements(page):
    reader = Reader()
    reader.feed(page)
    assert reader.open == []
    return reader.elements


def test_page_loads_no_external_resources(page, elements):
    addresses = re.findall(r"(?:https?:)?//[^\s\"'<>`]+", page)
    assert set(addresses) == {"http://www.w3.org/2000/svg"}  # an XML namespace, never fetched
    for tag, attributes in elements:
        assert "src" not in attributes
        assert attributes.get("href", "data:,") == "data:,", tag
    assert not re.search(r"@import|url\(", page)


def test_page_never_interprets_text_as_markup_or_code(page):
    assert not re.search(
        r"innerHTML|outerHTML|insertAdjacentHTML|document\.write|\beval\(|new Function", page
    )


def test_content_security_policy_allows_page_scripts_by_hash(page, elements):
    assert not [
        name
        for _, attributes in elements
        for name in attributes
        if name.startswith("on") or name == "style"
    ]
    policy = content_security_policy(page)
    scripts = re.findall(r"<script>(.*?)</script>", page, re.DOTALL)
    assert len(scripts) >= 2
    for script in scripts:
        digest = base64.b64encode(hashlib.sha256(script.encode()).digest()).decode()
        assert f"'sha256-{digest}'" in policy.split("; ")[1]
    assert "connect-src 'self'" in policy
    assert content_security_policy(page.replace("use strict", "use lax")) != policy


def test_ids_are_unique_and_all_referenced_ids_exist(page, elements):
    ids = [attributes["id"] for _, attributes in elements if "id" in attributes]
    assert len(ids) == len(set(ids))
    assert set(re.findall(r"\$\(\"([\w-]+)\"\)", page)) <= set(ids)
    for _, attributes in elements:
        assert set(attributes.get("aria-labelledby", "").split()) <= set(ids)


def test_script_uses_exactly_the_api_endpoints(name, page):
    asked = set(re.findall(r"\b(?:ask|act|busily)\(\"(\w+)\"", page))
    assert asked == {*PAGES[name].reads, *PAGES[name].writes}


def test_elements_have_accessible_names(page, elements):
    tags = [tag for tag, _ in elements]
    assert ("html", {"lang": "en"}) in elements
    assert tags.count("h1") == tags.count("main") == tags.count("title") == 1
    for tag, attributes in elements:
        if tag == "section":
            assert attributes.keys() & {"aria-labelledby", "aria-label"}
        if tag == "textarea":
            assert "aria-label" in attributes
        if tag == "img":
            assert attributes["alt"]
    assert ":focus-visible" in page
    assert 'aria-live="polite"' in page
