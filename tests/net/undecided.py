"""Decides migrations whose destination has lost power, as deploy/doc/troubleshooting.md says."""
from lab import call


def needing_a_person(host):
    return [h for h in call(host.socket, "handover.list", {}) if h["undecided"] and not h.get("witnesses_decide")]


def give_back(hosts, is_wanted):
    """Returns the names of the guests that go on at their sources. Both sides must know of the loss."""
    listed = [(host, h) for host in hosts for h in needing_a_person(host) if is_wanted(h["guest"])]
    sources = {h["id"]: host for host, h in listed if h["role"] == "source"}
    lost = [(host, h) for host, h in listed if h["state"] == "lost" and h["id"] in sources]

    for destination, handover in lost:
        call(destination.socket, "handover.resolve", {"id": handover["id"], "action": "give-up"})
        call(sources[handover["id"]].socket, "handover.resolve", {"id": handover["id"], "action": "keep-here"})
    return [handover["guest"] for _, handover in lost]
