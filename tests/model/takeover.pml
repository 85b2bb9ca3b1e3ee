/* Takeovers, standby copies and one migration of a protected guest with a disk: policy/survive/owner.c, standbys.c, taker.c,
 * migration.c, swap.c and successor.c. It builds on what the other two models show:
 *
 *   register  One entry counts. What a host has written may come to count at any later time, also unknown to that host,
 *             until another write has (register.pml).
 *   tenure    It may end at any time, which covers hangs and cuts. Only then a standby is let in (tenure.pml).
 *   faults    A mirror breaks at any time. FAULTS counts crashes of peers, reboots and lost disks.
 *   bounds    HOSTS hosts make COPIES standby copies. With MIGRATES, host 0 may hand the guest over to host 1. With
 *             SWAPS, that may use host 1's standby copy, and host 0's copy may stay as the next one. With SUCCEEDS, a
 *             standby may be replaced while it holds.
 *
 * It must hold that the guest runs once at most, on a disk that has every acknowledged write, and never goes on from memory
 * that is out of date. Every variant BREAK_... takes one rule away. */

#define SURVIVE_STANDBY 11
#define SURVIVE_TAKING 12
#define SURVIVE_OWNER 13
#define SURVIVE_EVICTED 14
#define SURVIVE_DISMISSED 15

#ifndef HOSTS
#define HOSTS 2
#endif
#ifndef COPIES
#define COPIES 2
#endif
#ifndef FAULTS
#define FAULTS 1
#endif
#ifndef MIGRATES
#define MIGRATES 1
#endif
#ifndef SWAPS
#define SWAPS 0
#endif

#ifndef SUCCEEDS
#define SUCCEEDS 0
#endif

#include "steps.pml"

/* An entry is one byte: its owner, the id of the listed copy, and flags. 0 is no entry. */
#define OF(h) (h + 1)
#define OWNS(e, h) (((e) & 3) == OF(h))
#define LISTED(e) ((e) >> 2 & 7)
#define LISTING 28
#define TARGET 32
#define GIVEN 64
#define BOTH 128 /* it also lists the successor */
#define STAYS 7 /* the id of the source's copy */

/* domains */
#define LIVE 1
#define FROZEN 2
/* mirrors */
#define COPYING 1
#define WHOLE 2
#define HELD 3
/* the handover's source, and its destination */
#define WISHED 1
#define OFFERED 2
#define SUSPENDED 3
#define GO 4
#define ABORTED 5
#define OVER 6
#define JOINED 1
#define COMPLETE 2
#define OWNED 3

byte entry = OF(0), holder = OF(0);
byte role[3], view[3], written[3], dom[3], copy[3], mirror[3], target[3];
bit sure[3], tenure[3], has_writes[3], disk_failed[3], old_memory[3];
byte source, dest, copies, faults;
byte next, successor; /* host 0's mirror to a successor, and the id of that copy */
bit frozen; /* host 0's writes are stopped for it */
bit rides, equal, lost_cache; /* the last two are about host 0's copy */

#define RUNS(h) (dom[h] == LIVE && tenure[h])
#define IN_CHARGE(h) (role[h] == SURVIVE_OWNER || role[h] == SURVIVE_TAKING)
#define MAY_WRITE(h) (role[h] == SURVIVE_OWNER && sure[h])
#define MIGRATING(h) (h == 0 && source && source != OVER)
#define RECEIVES(h) (h == 1 && dest && dest != OVER)
#define BECOME(h, r) STEP(role[h], r); role[h] = r
#define WRITE(h, e) view[h] = e; sure[h] = 0; written[h] = (holder == OF(h) -> view[h] : written[h])
#define PREPARE(h, e) holder = OF(h); WRITE(h, e)
#define FORGET(h) view[h] = 0; sure[h] = 0; holder = (holder == OF(h) -> 0 : holder)
#define UNMIRROR(h) mirror[h] = 0; target[h] = 0; next = (h -> next : 0); frozen = frozen && h
#define CONNECTED(h, o) (copy[o] && target[h] == copy[o] && role[o] == SURVIVE_STANDBY)
#define IS_NEXT(o) (copy[o] && successor == copy[o] && role[o] == SURVIVE_STANDBY)
#define REACHES(h) (CONNECTED(h, 0) || CONNECTED(h, 1) || CONNECTED(h, 2))

/* ---- the rules ---- */

#ifdef BREAK_LISTED_WHILE_COPYING
#define MAY_LIST(h) (mirror[h] == WHOLE || mirror[h] == COPYING)
#else
#define MAY_LIST(h) (mirror[h] == WHOLE)
#endif
#ifdef BREAK_WRITES_BEFORE_QUORUM
#define MAY_UNMIRROR(h) (view[h] && !LISTED(view[h]))
#else
#define MAY_UNMIRROR(h) (sure[h] && !LISTED(view[h]))
#endif
#ifdef BREAK_ANY_COPY_COUNTS
#define HAS_LISTED(h) (copy[h] && LISTED(entry))
#else
#define HAS_LISTED(h) (copy[h] && (LISTED(entry) == copy[h] || entry & BOTH && successor == copy[h]))
#endif
#ifdef BREAK_STARTS_WITH_OLD_STANDBY
#define MAY_START(h) (!(view[h] & TARGET))
#else
#ifdef BREAK_STARTS_WITH_TARGET
#define MAY_START(h) (!LISTED(view[h]))
#else
#define MAY_START(h) (view[h] == OF(h))
#endif
#endif
#ifdef BREAK_GIVEN_WHILE_RUNNING
#define MAY_GIVE (source == OFFERED || source == SUSPENDED)
#define HAS_GUEST (dest == JOINED || dest == COMPLETE || dest == OWNED)
#else
#define MAY_GIVE (source == SUSPENDED)
#define HAS_GUEST (dest == COMPLETE || dest == OWNED)
#endif
#ifdef BREAK_RESUMES_WITH_TARGET
#define MAY_RESUME true
#else
#define MAY_RESUME (sure[0] && !(view[0] & TARGET))
#endif
#ifdef BREAK_TARGET_NOT_IN_ENTRY
#define IS_TARGET true
#else
#define IS_TARGET (entry & TARGET)
#endif
#ifdef BREAK_TAKEN_IN_TENURE
#define LEASE_OVER true
#else
#define LEASE_OVER (!tenure[(entry & 3) - 1])
#endif
#ifdef BREAK_RIDES_A_BROKEN_MIRROR
#define MAY_FINISH true
#else
#define MAY_FINISH (!rides || mirror[0] == WHOLE && CONNECTED(0, 1))
#endif
#ifdef BREAK_RUNS_BEFORE_MIRROR
#define MAY_UNPAUSE true
#else
#define MAY_UNPAUSE (mirror[1] >= WHOLE || !LISTED(view[1]))
#endif
#ifdef BREAK_EQUAL_AFTER_REBOOT
#define IS_EQUAL true
#else
#define IS_EQUAL (!lost_cache)
#endif

#ifdef BREAK_LISTED_WHILE_FILLED
#define MAY_LIST_NEXT next
#else
#define MAY_LIST_NEXT (next == WHOLE)
#endif
#ifdef BREAK_SWITCHES_BEFORE_QUORUM
#define MAY_SWITCH (view[0] == (OF(0) | successor << 2))
#else
#ifdef BREAK_SWITCHES_WITH_BOTH_LISTED
#define MAY_SWITCH (sure[0] && (view[0] & BOTH || LISTED(view[0]) == successor))
#else
#define MAY_SWITCH (sure[0] && view[0] == (OF(0) | successor << 2))
#endif
#endif
#ifdef BREAK_LOST_SUCCESSOR_THAWS
#define STAYS_FROZEN false
#else
#define STAYS_FROZEN frozen
#endif

/* ---- the guest ---- */

#define MISSES(h, o) has_writes[o] = has_writes[o] && (o == h || mirror[h] == WHOLE && CONNECTED(h, o))
#define OUTDATES(h, o) old_memory[o] = o != h && dom[o]

inline guest_runs(h)
{
	assert(RUNS(0) + RUNS(1) + RUNS(2) == 1);
	assert(has_writes[h] || disk_failed[h]);
	assert(!old_memory[h]);
	OUTDATES(h, 0); OUTDATES(h, 1); OUTDATES(h, 2);
	if
	:: disk_failed[h] || h == 0 && frozen || mirror[h] == HELD || mirror[h] == WHOLE && !REACHES(h)
	:: else -> MISSES(h, 0); MISSES(h, 1); MISSES(h, 2)
	fi
}

inline mirror_breaks(h)
{
#ifdef BREAK_MIRROR_HOLDS_NOTHING
	mirror[h] = 0;
#else
	mirror[h] = (mirror[h] >= WHOLE -> HELD : 0);
#endif
	target[h] = 0
}

inline crash(h)
{
	faults++;
	FORGET(h);
	next = (h -> next : 0);
	mirror_breaks(h)
}

inline reboot(h)
{
	crash(h);
#if SWAPS
	lost_cache = lost_cache || h == 0 && source >= SUSPENDED && MIGRATING(0);
	equal = equal && h != 0;
#endif
	dom[h] = 0; old_memory[h] = 0; tenure[h] = 0; mirror[h] = 0; frozen = frozen && h;
	dest = (RECEIVES(h) -> OVER : dest);
	if
	:: role[h] == SURVIVE_OWNER -> BECOME(h, SURVIVE_TAKING)
	:: else
	fi
}

inline remove_all(h)
{
	FORGET(h); UNMIRROR(h);
	role[h] = 0; dom[h] = 0; old_memory[h] = 0; tenure[h] = 0; copy[h] = 0; has_writes[h] = 0; disk_failed[h] = 0;
	source = (MIGRATING(h) -> OVER : source);
	dest = (RECEIVES(h) -> OVER : dest)
}

/* ---- the hosts ---- */

#define REGISTER(h) \
	:: d_step { written[h] -> entry = written[h]; holder = (holder == OF(h) -> holder : 0); written[0] = 0; written[1] = 0; written[2] = 0 } \
	:: d_step { holder == OF(h) && !written[h] && IN_CHARGE(h) && !disk_failed[h] -> sure[h] = 1; tenure[h] = 1 } \
	:: d_step { tenure[h] -> tenure[h] = 0; FORGET(h) }

#define AS_OWNER(h) \
	:: d_step { IN_CHARGE(h) && holder != OF(h) && OWNS(entry, h) -> PREPARE(h, entry) } \
	:: d_step { IN_CHARGE(h) && !OWNS(entry, h) -> FORGET(h); BECOME(h, SURVIVE_EVICTED) } \
	:: d_step { role[h] == SURVIVE_TAKING && sure[h] && MAY_START(h) && !RECEIVES(h) -> dom[h] = LIVE; BECOME(h, SURVIVE_OWNER) } \
	:: d_step { MAY_WRITE(h) && MAY_LIST(h) && view[h] == OF(h) -> WRITE(h, view[h] | target[h] << 2) } \
	:: d_step { IN_CHARGE(h) && sure[h] && LISTED(view[h]) -> WRITE(h, view[h] & ~(LISTING | BOTH)) } \
	:: d_step { IN_CHARGE(h) && mirror[h] && MAY_UNMIRROR(h) -> UNMIRROR(h) }

#define AS_STANDBY(h) \
	:: d_step { role[h] == SURVIVE_STANDBY && HAS_LISTED(h) && LEASE_OVER && !RECEIVES(h) -> PREPARE(h, OF(h)) } \
	:: d_step { role[h] == SURVIVE_STANDBY && OWNS(entry, h) && !RECEIVES(h) -> copy[h] = 0; BECOME(h, SURVIVE_TAKING) } \
	:: d_step { role[h] == SURVIVE_STANDBY && !OWNS(entry, h) && !written[h] && !HAS_LISTED(h) && !(RECEIVES(h) && IS_TARGET) -> \
		    BECOME(h, SURVIVE_DISMISSED) } \
	:: d_step { role[h] >= SURVIVE_EVICTED -> remove_all(h) }

#define FAILS(h) \
	:: d_step { target[h] -> mirror_breaks(h) } \
	:: d_step { faults < FAULTS && role[h] -> crash(h) } \
	:: d_step { faults < FAULTS && role[h] -> reboot(h) } \
	:: d_step { faults < FAULTS && role[h] -> faults++; has_writes[h] = 0; copy[h] = 0; disk_failed[h] = 1 }

#define HOST(h) REGISTER(h) AS_OWNER(h) AS_STANDBY(h) FAILS(h) :: d_step { RUNS(h) -> guest_runs(h) }

#define MIRRORS(h, o) \
	:: d_step { MAY_WRITE(h) && !mirror[h] && !MIGRATING(h) && !role[o] && copies < COPIES -> \
		    copies++; role[o] = SURVIVE_STANDBY; copy[o] = copies; target[h] = copies; mirror[h] = COPYING } \
	:: d_step { mirror[h] == COPYING && CONNECTED(h, o) && !disk_failed[h] -> mirror[h] = WHOLE; has_writes[o] = has_writes[h] }

#define SUCCEEDED_BY(o) \
	:: d_step { MAY_WRITE(0) && mirror[0] == WHOLE && LISTED(view[0]) && !successor && !MIGRATING(0) && !role[o] && copies < COPIES -> \
		    copies++; role[o] = SURVIVE_STANDBY; copy[o] = copies; successor = copies; next = COPYING } \
	:: d_step { next == COPYING && frozen && IS_NEXT(o) && !disk_failed[0] -> next = WHOLE; has_writes[o] = has_writes[0] }

active proctype world()
{
	d_step { role[0] = SURVIVE_OWNER; view[0] = entry; dom[0] = LIVE; has_writes[0] = 1 }
end:	do
	HOST(0) HOST(1) MIRRORS(0, 1) MIRRORS(1, 0)
#if HOSTS == 3
	HOST(2) MIRRORS(0, 2) MIRRORS(2, 0) MIRRORS(1, 2) MIRRORS(2, 1)
#endif
#if MIGRATES
	:: d_step { !source && MAY_WRITE(0) -> source = WISHED; WRITE(0, OF(0) | TARGET) }
	:: d_step { source == WISHED && sure[0] && view[0] & TARGET && !rides && !mirror[0] && !role[1] ->
		    source = OFFERED; dest = JOINED; role[1] = SURVIVE_STANDBY }
	:: d_step { source == OFFERED && dom[0] == LIVE -> source = SUSPENDED; dom[0] = FROZEN }
	:: d_step { source == SUSPENDED && dest == JOINED && dom[0] == FROZEN && !disk_failed[0] && MAY_FINISH ->
		    dest = COMPLETE; dom[1] = FROZEN; has_writes[1] = (rides -> has_writes[1] : has_writes[0]) }
	:: d_step { MAY_GIVE && sure[0] && view[0] & TARGET -> WRITE(0, view[0] | GIVEN) }
	:: d_step { source == SUSPENDED && dest == COMPLETE && sure[0] && view[0] & GIVEN -> source = GO }
	:: d_step { source == GO && dest == COMPLETE -> dest = OWNED }
	:: d_step { role[1] == SURVIVE_STANDBY && HAS_GUEST && IS_TARGET && (entry & GIVEN || LEASE_OVER && dest != JOINED) -> PREPARE(1, OF(1)) }
	:: d_step { role[1] == SURVIVE_STANDBY && HAS_GUEST && OWNS(entry, 1) -> dest = OWNED; copy[1] = 0; BECOME(1, SURVIVE_TAKING) }
	:: d_step { role[1] == SURVIVE_TAKING && dest == OWNED && sure[1] && MAY_UNPAUSE ->
		    dest = OVER; dom[1] = LIVE; BECOME(1, SURVIVE_OWNER) }
	/* The source may give up at any step, even after GO, if it gets the target out of the entry. */
	:: d_step { MIGRATING(0) -> source = ABORTED }
	:: d_step { source == ABORTED && sure[0] && view[0] & TARGET -> WRITE(0, view[0] & ~(TARGET | GIVEN)) }
	:: d_step { source == ABORTED && MAY_RESUME -> source = OVER; dom[0] = (dom[0] -> LIVE : 0) }
#endif
#if SWAPS
	:: d_step { !source && MAY_WRITE(0) && LISTED(view[0]) -> source = WISHED; rides = 1; WRITE(0, view[0] | TARGET) }
	:: d_step { source == WISHED && rides && sure[0] && view[0] & TARGET && copy[1] && LISTED(view[0]) == copy[1] ->
		    source = OFFERED; dest = JOINED }
	/* The destination gives the handover up, and is a standby like any other. */
	:: d_step { rides && RECEIVES(1) && role[1] == SURVIVE_STANDBY -> dest = OVER; dom[1] = 0; old_memory[1] = 0 }
	:: d_step { role[1] == SURVIVE_STANDBY && HAS_GUEST && IS_TARGET && (entry & GIVEN || LEASE_OVER) -> PREPARE(1, OF(1) | STAYS << 2) }
	:: d_step { role[0] == SURVIVE_EVICTED && MIGRATING(0) && LISTED(entry) == STAYS && !disk_failed[0] ->
		    UNMIRROR(0); source = OVER; dom[0] = 0; old_memory[0] = 0; tenure[0] = 0;
		    copy[0] = STAYS; equal = IS_EQUAL; BECOME(0, SURVIVE_STANDBY) }
	:: d_step { role[1] == SURVIVE_TAKING && dest == OWNED && sure[1] && LISTED(view[1]) == STAYS && !mirror[1] && copy[0] == STAYS ->
		    target[1] = STAYS; mirror[1] = (equal -> WHOLE : COPYING);
		    has_writes[0] = has_writes[0] && !(equal && lost_cache); equal = 0 }
#endif
#if SUCCEEDS
	SUCCEEDED_BY(1) SUCCEEDED_BY(2)
	:: d_step { next == COPYING -> frozen = 1 }
	:: d_step { next -> next = 0; frozen = STAYS_FROZEN }
	:: d_step { MAY_WRITE(0) && MAY_LIST_NEXT && !MIGRATING(0) && LISTED(view[0]) && LISTED(view[0]) != successor -> WRITE(0, view[0] | BOTH) }
	:: d_step { MAY_WRITE(0) && (MAY_LIST_NEXT || view[0] & BOTH) && !MIGRATING(0) -> WRITE(0, OF(0) | successor << 2) }
	:: d_step { next == WHOLE && MAY_SWITCH -> mirror[0] = WHOLE; target[0] = successor; next = 0; frozen = 0 }
#endif
#ifdef BREAK_TARGET_RUNS_AT_GO
	:: d_step { dest == OWNED -> dom[1] = LIVE; tenure[1] = 1 }
#endif
	od
}
