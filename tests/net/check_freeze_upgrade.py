#!/usr/bin/env python3
"""An environment's guests freeze for its snapshot while one of their hosts has a release (RELEASED=PROGRAM)."""
import os

from frozen_site import both_freeze, site
from harness import main, test


@test
def either_host_leads():
    with site(second=os.path.abspath(os.environ["RELEASED"])) as lab:
        for leader in lab.hosts:
            both_freeze(leader, f"by-{leader.name}")


if __name__ == "__main__":
    main()
