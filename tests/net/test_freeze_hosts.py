#!/usr/bin/env python3
"""The guests of an environment's snapshot freeze together, although they are on different hosts."""
from frozen_site import site, waits_for_hooks
from harness import main, test


@test
def none_freezes_before_all_hooks_have_ended():
    with site() as lab:
        waits_for_hooks(lab.hosts[0], *lab.where("shop-1"), *lab.where("shop-2"))


if __name__ == "__main__":
    main()
