#!/usr/bin/env python3
"""One domain has two partners, and each of those an environment `shop`."""
import lost_site
from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=3)
lender, north, south = lab.hosts


@test
def a_bare_name_means_neither_partners_environment():
    lost_site.start(lender, "lender")
    for host, domain in (north, "north"), (south, "south"):
        lost_site.federate(host, domain)
        host.order("env", "create", "shop", "--allow", "lender")
        host.order("env", "allow", "shop", "lender", "--recover")
    wait_for("it knows both", lambda: len(lender.json("env", "list")) == 2)

    for line in ("env show shop", "env move shop north", "env replicate shop", "env replicas shop", "env recover shop",
                 "env recover shop --adopt --yes", "env remove shop --force", "env snapshots shop", "env rule shop"):
        r = lender.violin(*line.split(), check=False)
        assert r.returncode == 1 and "shop@north" in r.stderr and "shop@south" in r.stderr, r
    assert lender.json("env", "show", "shop@south")["home"] == "south"

    lender.order("env", "create", "shop")
    assert lender.json("env", "show", "shop")["home"] == "lender"


with lab:
    main()
