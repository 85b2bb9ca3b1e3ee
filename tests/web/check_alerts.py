#!/usr/bin/env python3
"""A real Prometheus asks real peers, with the shipped rules.

Only the time for which an alert must be pending is shortened."""
import contextlib
import json
import re
import socket
import subprocess
import urllib.parse
import urllib.request
from pathlib import Path

from common import ROOT, Web
import lost_site
from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=3, settings={"web-user": "daemon", "mode": "observe", "settle-time": 0})
h1, h2, partner = lab.hosts
opened = contextlib.ExitStack()


def start_prometheus(*webs):
    """Returns its address."""
    rules = Path(ROOT, "deploy/examples/monitoring/violin.rules.yml").read_text()
    Path(lab.dir, "rules.yml").write_text(re.sub(r"for: \d+m", "for: 2s", rules))
    job = {"job_name": "violin", "static_configs": [{"targets": [f"localhost:{web.port}" for web in webs]}]}
    Path(lab.dir, "prometheus.yml").write_text(json.dumps({
        "global": {"scrape_interval": "10s", "evaluation_interval": "2s"},
        "rule_files": ["rules.yml"], "scrape_configs": [job]}))

    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{s.getsockname()[1]}"
    server = subprocess.Popen(["prometheus", f"--config.file={lab.dir}/prometheus.yml",
                               f"--storage.tsdb.path={lab.dir}/series",
                               f"--web.listen-address={address}", "--log.level=error"])
    opened.callback(server.wait)
    opened.callback(server.terminate)
    return address


def query(expression):
    with contextlib.suppress(OSError):
        query = urllib.parse.quote(expression)
        with urllib.request.urlopen(f"http://{prometheus}/api/v1/query?query={query}") as answer:
            return json.load(answer)["data"]["result"]


def holds(expression, seconds=120):
    wait_for(expression, lambda: query(expression), seconds, 1)


def fires(alert, labels):
    holds(f'ALERTS{{alertname="{alert}", alertstate="firing", {labels}}}', 180)


@test
def partners_and_usage_have_metrics():
    global prometheus, webs
    lost_site.start(h1, "home")
    lost_site.start(h2)
    lost_site.federate(partner, "away")
    for host, env, other in (h1, "job", "away"), (partner, "visit", "home"):
        bridge = host.json("env", "create", env, "--allow", other)["bridge"]
        lab.guest(host, f"of-{env}", bridge=bridge, memory=64, maxmem=64, used=32)
        wait_for("it moves", lambda: host.violin("env", "move", env, other, check=False).returncode == 0, 120, 3)
    lab.guest(h2, "mail", bridge=h2.json("env", "create", "office")["bridge"])

    webs = [opened.enter_context(contextlib.closing(Web(host.conf))) for host in (h1, h2)]
    prometheus = start_prometheus(*webs)
    for expression in ('violin_partner_up{domain="away"} == 1', "violin_partner_limit_guests == 9",
                       "violin_partner_visitors == 1", "violin_partner_visitors_memory_bytes == 64 * 2^20",
                       'violin_guest_abroad{guest="of-job", domain="away"} == 1',
                       'violin_usage_memory_byte_seconds_total{environment="office"}'):
        holds(expression)
    assert query('ALERTS{alertname=~"Violin(NotScraped|PartnerLost|GuestAbsent)"}') == []


@test
def a_dead_host_and_a_lost_partner_fire():
    webs[1].close()
    lost_site.power_off(h2, partner)
    fires("ViolinNotScraped", f'instance="localhost:{webs[1].port}"')
    fires("ViolinHostUnreachable", 'host="host2"')
    fires("ViolinPartnerLost", 'domain="away"')
    for guest in "mail", "of-job":
        fires("ViolinGuestAbsent", f'guest="{guest}"')


if __name__ == "__main__":
    with lab, opened:
        main()
