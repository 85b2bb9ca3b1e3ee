/* The kinds of events: X(constant, name, subject, when). The daemon, the history's filter, the
 * commands' options and violin(8) all take them from here. The names are part of the interface. */
#ifndef PEER_BASE_EVENT_KINDS_H
#define PEER_BASE_EVENT_KINDS_H

/* clang-format off */

/* What `violin history --kind move` stands for. */
#define MIGRATION_EVENTS(X) \
    X(MOVING, "moving", "a guest", "The policy has decided that it migrates, or suggests it.") \
    X(MOVED, "moved", "a guest", \
      "It has left this host. Words: `from`, `to`, `environment`, `why`, `uuid`.") \
    X(ARRIVED, "arrived", "a guest", "It has come. Words as for `moved`.") \
    X(FAILED, "failed", "a guest", "It could not migrate. Words as for `moved`.") \
    X(ENVMOVE, "envmove", "an environment", "Its move to another domain. Words: `domain`, `end`.") \
    X(GAIN, "gain", "an environment", \
      "The CPU time that its slowest guest got before and after a move. Words: `state`, " \
      "`domain`, `guest`, `host`. Numbers: `before_pct`, `expected_pct`, `measured_pct`, " \
      "`span_s`.")

/* Those of which the history may have records. */
#define HISTORY_EVENTS(X) MIGRATION_EVENTS(X) \
    X(REFUSED, "refused", "a guest", "The policy has not taken it.") \
    X(BALLOON, "balloon", "a guest", "The policy has changed its memory, or suggests it.") \
    X(WEIGHT, "weight", "a guest", "The policy has changed its CPU weight, or suggests it.") \
    X(SHORT, "short", "a guest", "It lacks memory or CPU.") \
    X(OOM, "oom", "a guest", "Its kernel has killed a process for lack of memory.") \
    X(HOLD, "hold", "a guest", \
      "Its agent has held programs back while memory arrived. At most one in ten minutes sums " \
      "that up. Numbers: `holds`, `held_s`.") \
    X(DRAIN, "drain", "a host", "It is being emptied, is empty, or takes guests again.") \
    X(SLEEP, "sleep", "a host", \
      "The word `change` is `asleep`, `waking`, `awake`, `failed` (to wake or to sleep) or " \
      "`unsignalled` (one attempt to wake it failed).") \
    X(GRANT, "grant", "an environment", \
      "Its grant ends soon, or has ended. Words: `environment`, `owner`.") \
    X(STARTED, "started", "this host", "The peer has started.") \
    X(MODE, "mode", "this host", "Its mode has changed.") \
    X(DISK, "disk", "a disk", \
      "It was made or removed. Of a salvage, the subject is the guest and the word `disk` " \
      "names the disk.") \
    X(PROTECT, "protect", "a guest",\
      "Its protection has changed, or a guest was stopped, failed over or started again.") \
    X(REPLICA, "replica", "a guest", \
      "The word `change` is `point` (a new one), `late`, `full` (it was copied whole), " \
      "`unrecoverable` or `recoverable`. Word: `environment`. Numbers: `age_s`, `every_s`.") \
    X(RECOVERY, "recovery", "an environment", \
      "It is recovered from its replicas or adopted, or a guest has yielded to its other copy.") \
    X(GUEST, "guest", "a guest", \
      "It is on this host now, has gone, or reboots because its soft reset can't be done.") \
    X(ENV, "env", "an environment", \
      "It was created or removed, or a command for its guests has ended. The history keeps " \
      "failures and rollbacks.") \
    X(TURN, "turn", "an environment", \
      "The word `change` is `parked` or `resumed`, for a job's nodes on this host. Word: `for`. " \
      "At the representative, it is `ended`. Words: `node_list`, `hosts`. Numbers: `waited_s`, " \
      "`parked_s`, `used_s`.") \
    X(AUDIT, "audit", "what a command names", \
      "A change, a console or a refusal. Words: `user`, `address`, `origin`, `method`, " \
      "`environment`, `target`, `result`.") \
    X(CONFIG, "config", "this host", "Its configuration was read again.")

#define ALL_EVENTS(X) HISTORY_EVENTS(X) \
    X(ADDRESS, "address", "this host", "Its address has changed.") \
    X(NAME, "name", "this host", "Its name has changed.") \
    X(COPY, "copy", "this host", \
      "It is a copy of another machine and silent now, or a copy has spoken in its name.") \
    X(WARNING, "warning", "this host, without a subject", "`violin status` has a new warning.") \
    X(MEMBER, "member", "a host", \
      "Its state has changed. The word `change` is `new`, `back`, `suspected`, `alive` (after" \
      " all), `dead`, `left` or `asleep`.") \
    X(ADMITTED, "admitted", "a host", "It was admitted to the domain.") \
    X(REVOKED, "revoked", "a host", "Its key was revoked.") \
    X(KEYS, "keys", "a host or domain", "Certificates and authorities.") \
    X(FEDERATION, "federation", "a host or domain", "Other domains.") \
    X(HANDOVER, "handover", "a guest", "A step of its migration.") \
    X(ATTACH, "attach", "an environment", "A LAN was joined to it, or left it.") \
    X(CONFLICT, "conflict", "an environment", "Two guests have one MAC address.") \
    X(IMAGE, "image", "an image", "It was added, fetched or removed.")

/* clang-format on */

/* As X, these give constants, an array's texts, and one text with a blank before each name. */
#define EVENT_CONSTANT(constant, name, subject, when) EVENT_OF_##constant,
#define EVENT_NAME(constant, name, subject, when)     name,
#define EVENT_WORD(constant, name, subject, when)     " " name

enum event_kind { ALL_EVENTS(EVENT_CONSTANT) EVENT_KINDS };

#endif
