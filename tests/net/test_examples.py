#!/usr/bin/env python3
"""The manual's examples run on simulated hosts, and print what their pages show. Each page is a test of its name."""
import examples
from example_site import Site
from harness import main, part, test

PAGES = [page for page in sorted(examples.MANUAL.glob("*.md")) if examples.LAB.search(page.read_text())]


@test
def comparison():
    """ids, figures and blanks may differ, and nothing else"""
    shown = "web-1 runs on host2 after 0.4 s\nid  5d0c41aa  900 MiB\n"
    assert examples.match(shown, "web-1 runs on host2 after 12 ms\nid 00112233 1.5 GiB\n").groups() == ("00112233",)
    for old, new in ("web-1", "web-2"), ("host2", "host3"), ("runs", "ran"), ("MiB", "s"), ("\nid", "\nmore\nid"):
        assert not examples.match(shown, shown.replace(old, new)), new
    assert examples.match(shown, shown.replace("host2", "host3"), any_host=True)
    assert examples.match("…\nid …\n", shown) and not examples.match("…\nweb-1 …\n", shown)
    assert not examples.match("", shown) and not examples.match(shown, "")

    done, refused = examples.read("```console\nhost1# violin a\nyes\nhost2# violin b # exits with 1\nviolin: no\n```\n")
    assert done.holds(0, "yes\n") and not done.holds(1, "yes\n")
    assert refused.holds(1, "violin: no\n") and not refused.holds(0, "violin: no\n")


@test
def each_example_has_one_lab():
    """that of the comment above it"""
    text = "".join(f"<!-- lab: hosts={n} -->\n```console\nhost{n}# violin status\n```\n" for n in (1, 2, 3))
    assert [[e.host for e in examples.of_lab(text, lab)] for lab in range(3)] == [["host1"], ["host2"], ["host3"]]


@test
def nothing_is_left_out():
    """on a page with a lab, each example runs or says why it can't"""
    assert PAGES
    for page in PAGES:
        assert not (blocks := examples.unmarked(page.read_text())), f"{page.name}:\n{blocks[0]}"


def add(pages):
    for page in pages:
        def play(page=page):
            """its examples print what it shows"""
            for lab, words in enumerate(examples.LAB.findall(page.read_text())):
                site = Site(words)
                try:
                    site.open()
                    examples.play(page, site.shell, lab)
                finally:
                    site.lab.close()
        play.__name__ = page.stem
        test(play)


# The pages mostly wait, so four of them run side by side.
add(PAGES[0::4])
part("second")
add(PAGES[1::4])
part("third")
add(PAGES[2::4])
part("fourth")
add(PAGES[3::4])

if __name__ == "__main__":
    main()
