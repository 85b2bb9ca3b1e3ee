"""Decides migrations whose destination has lost power, as deploy/doc/troubleshooting.md says."""
from lab import call


def needing_a_person(host, ask=call):
    return [h for h in ask(host.socket, "handover.list", {}) if h["undecided"] and not h.get("witnesses_decide")]


def give_back(hosts, is_wanted, ask=call):
    """Returns the names of the guests that go on at their sources. Both sides must know of the loss."""
    listed = [(host, h) for host in hosts for h in needing_a_person(host, ask) if is_wanted(h["guest"])]
    sources = {h["id"]: host for host, h in listed if h["role"] == "source"}
    lost = [(host, h) for host, h in listed if h["state"] == "lost" and h["id"] in sources]

    for destination, handover in lost:
        ask(destination.socket, "handover.resolve", {"id": handover["id"], "action": "give-up"})
        ask(sources[handover["id"]].socket, "handover.resolve", {"id": handover["id"], "action": "keep-here"})
    return [handover["guest"] for _, handover in lost]
