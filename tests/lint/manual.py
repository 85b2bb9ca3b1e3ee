"""Rules about the manual: it stays short, and whatever names a page or a heading finds it."""
import functools
import glob
import os
import re
from typing import Callable

FOLDER = "deploy/doc"
MOST_PAGES, MOST_WORDS = 28, 50_000  # words as `wc -w` counts them, with examples and tables

CODE = re.compile(r"^```.*?^```", re.S | re.M)
LINK = re.compile(r"\]\(([\w./-]*)(?:#([^)]*))?\)")
PATH = re.compile(r"\bdeploy/(?:doc|reference)/[a-z-]+\.md")
MAN_PAGE = re.compile(r"\bviolin-([a-z-]+)\(7\)|\bman violin-([a-z-]+)")
OTHER_MAN_PAGES = {"api", "guest"}  # their sources are outside FOLDER

Say = Callable[[int, str], None]


def read(path: str) -> str:
    with open(path, encoding="utf-8") as f:
        return f.read()


def line_of(found: re.Match) -> int:
    return found.string.count("\n", 0, found.start()) + 1


@functools.cache
def anchors(path: str) -> set[str]:
    headings = re.findall(r"^#+ (.*)", CODE.sub("", read(path)), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def check_size(say: Say) -> None:
    pages = glob.glob(f"{FOLDER}/*.md")
    words = sum(len(read(page).split()) for page in pages)
    if len(pages) > MOST_PAGES:
        say(0, f"a manual of {len(pages)} pages; {MOST_PAGES} at most")
    if words > MOST_WORDS:
        say(0, f"a manual of {words} words; {MOST_WORDS} at most: cut repeats, internals and what `--help` says")


def check_links(path: str, text: str, say: Say) -> None:
    """The links of a document lead to a file, and to one of its headings."""
    for link in LINK.finditer(text):
        target = os.path.join(os.path.dirname(path), link[1]) if link[1] else path
        if not os.path.exists(target) or (link[2] and link[2] not in anchors(target)):
            say(line_of(link), f"a dead link: {link[0][2:-1]}")


def check_mentions(text: str, say: Say) -> None:
    """Any file may name a page by its path, or as a page of man(1)."""
    for path in PATH.finditer(text):
        if not os.path.exists(path[0]):
            say(line_of(path), f"there is no page {path[0]}")
    for page in MAN_PAGE.finditer(text):
        name = page[1] or page[2]
        if name not in OTHER_MAN_PAGES and not os.path.exists(f"{FOLDER}/{name}.md"):
            say(line_of(page), f"there is no page {FOLDER}/{name}.md for `{page[0]}`")
