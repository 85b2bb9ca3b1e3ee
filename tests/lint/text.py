"""Rules about documents: what can't be read at one go is divided. Lists, code, comments and headings aren't paragraphs."""
import re

MOST_WORDS, MOST_CELL = 60, 30


def paragraphs(text):
    """(line, words) of each paragraph, list item and table cell that is text."""
    text = re.sub(r"^```.*?^```|^<!--.*?-->", lambda m: re.sub(r"[^\n]", "", m.group(0)), text, flags=re.S | re.M)
    begins, words = 0, []
    for n, line in enumerate(text.splitlines() + [""], 1):
        new = not line.strip() or line.startswith(("#", "|", "    ")) or re.match(r"\s*([-*]|\d+\.) ", line)
        if new and words:
            yield begins, len(words), MOST_WORDS, "paragraph"
            words = []
        if line.startswith("|"):
            for cell in re.split(r"(?<!\\)\|", line)[1:-1]:
                yield n, len(cell.split()), MOST_CELL, "table cell"
        elif line.strip() and not line.startswith(("#", "    ")):
            begins = begins if words else n
            words += line.split()


def check(text, say):
    for line, words, most, what in paragraphs(text):
        if words > most:
            say(line, f"a {what} of {words} words; {most} at most")
