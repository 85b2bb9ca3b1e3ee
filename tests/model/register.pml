/* The register of one protected guest: policy/survive/register.c and witness.c. Time and leases are left out, because a
 * lease only makes a witness refuse. tenure.pml has them.
 *
 *   hosts      two. Host 0 begins as the owner. Either may claim the guest, change its entry, or crash at any step.
 *   witnesses  three voters. With VOTERS, a fourth replaces the third: another host, or the same one with a new store.
 *   network    Any question and any answer may be lost, which covers every cut, also one way. With LATE, one WRITE
 *              stays on its way, and arrives at any later time, any number of times.
 *   bounds     BALLOTS is the highest ballot, and CHANGES the number of new entries.
 *
 * It must hold that the entries which hosts have seen on a quorum form one line of descent, and that a host which has given
 * its copy up for a settled entry never becomes the owner. Every variant BREAK_... takes one rule away. */

#define SURVIVE_WATCHING 1
#define SURVIVE_PREPARING 2
#define SURVIVE_SETTLING 3
#define SURVIVE_HOLDING 4

#ifndef BALLOTS
#define BALLOTS 3
#endif
#ifndef CHANGES
#define CHANGES 2
#endif
#ifndef VOTERS
#define VOTERS 0
#endif
#ifndef LATE
#define LATE 0
#endif

#include "steps.pml"

/* An entry is one byte: a bit for each change that it descends from, its owner, and which sets of voters it names. */
#define DESCENT(e) ((e) & 15)
#define OWNER(e) ((e) >> 4 & 1)
#define OLD_VOTERS 32
#define NEW_VOTERS 64
#define TWO_OF(m, a, b, c) (((m) >> a & 1) + ((m) >> b & 1) + ((m) >> c & 1) >= 2)
#define QUORUM(e, m) ((!((e) & OLD_VOTERS) || TWO_OF(m, 0, 1, 2)) && (!((e) & NEW_VOTERS) || TWO_OF(m, 0, 1, 3)))
#define STAMP(b) ((b) * 8)
#define BALLOT(s) ((s) / 8)

byte promised[4], w_stamp[4], w_entry[4];
byte phase[2], ballot[2], stamp[2], entry[2], answered[2];
bit on_quorum[2], gave_up[2];
byte late_stamp, late_entry;
byte changes, latest;

inline enter(h, to)
{
	STEP(phase[h], to);
	phase[h] = to;
	answered[h] = 0;
	on_quorum[h] = 0;
	if
	:: to == SURVIVE_WATCHING || to == SURVIVE_PREPARING -> stamp[h] = 0; entry[h] = 0
	:: else
	fi
}

inline counts(e)
{
	assert((DESCENT(e) & latest) == latest || (DESCENT(e) & latest) == DESCENT(e));
	assert((DESCENT(e) | latest) == latest || !gave_up[OWNER(e)]);
	latest = latest | DESCENT(e)
}

/* ---- witnesses ---- */

#ifdef BREAK_PROMISE_IGNORED
#define TAKES(w, s) (w_stamp[w] <= s)
#else
#ifdef BREAK_EARLIER_STAMP_TAKEN
#define TAKES(w, s) (promised[w] <= BALLOT(s))
#else
#define TAKES(w, s) (promised[w] <= BALLOT(s) && w_stamp[w] <= s)
#endif
#endif

inline take(w, s, e)
{
	promised[w] = BALLOT(s);
	w_entry[w] = (w_stamp[w] == s -> w_entry[w] : e);
	w_stamp[w] = s
}

/* ---- hosts ---- */

#ifdef BREAK_SETTLED_DESPITE_PROMISE
#define AT_REST(w) (w_stamp[w] != 0)
#else
#define AT_REST(w) (w_stamp[w] != 0 && promised[w] == BALLOT(w_stamp[w]))
#endif
#define WRITES(h) (phase[h] >= SURVIVE_SETTLING && !on_quorum[h])
#define ASKS(h, w) !(answered[h] >> w & 1)

inline hears(h, w)
{
	answered[h] = answered[h] | 1 << w;
	if
	:: w_stamp[w] > stamp[h] -> stamp[h] = w_stamp[w]; entry[h] = w_entry[w]
	:: else
	fi
}

inline peek(h, w)
{
	hears(h, w);
	if
	:: QUORUM(entry[h], answered[h]) -> counts(entry[h]); gave_up[h] = 1; answered[h] = 0; stamp[h] = 0; entry[h] = 0
	:: else
	fi
}

inline write(h, w)
{
	take(w, stamp[h], entry[h]);
	answered[h] = answered[h] | 1 << w;
	if
	:: QUORUM(entry[h], answered[h]) -> counts(entry[h]); on_quorum[h] = 1; answered[h] = 0
	:: else
	fi
}

inline change(h)
{
	entry[h] = entry[h] & ~16 | 1 << changes | h << 4;
	changes++;
	stamp[h]++;
	on_quorum[h] = 0
}

#define VOTERS_OF(h) (entry[h] & (OLD_VOTERS | NEW_VOTERS))
#ifdef BREAK_VOTERS_AT_ONCE
#define NEXT_VOTERS(h) NEW_VOTERS
#else
#define NEXT_VOTERS(h) (VOTERS_OF(h) == OLD_VOTERS -> OLD_VOTERS | NEW_VOTERS : NEW_VOTERS)
#endif
#ifdef BREAK_QUORUM_OF_OLD_VOTERS
#define PREPARED(h) (phase[h] == SURVIVE_PREPARING && stamp[h] && QUORUM(OLD_VOTERS, answered[h]))
#else
#define PREPARED(h) (phase[h] == SURVIVE_PREPARING && stamp[h] && QUORUM(entry[h], answered[h]))
#endif
#ifdef BREAK_BALLOT_USED_TWICE
#define NEXT_BALLOT(h) (h + 1)
#else
#define NEXT_BALLOT(h) (ballot[h] + 2)
#endif
#define MAY_CHANGE(h) (phase[h] == SURVIVE_HOLDING && on_quorum[h] && changes < CHANGES)

/* A WRITE whose answer is lost needs no step of its own: the host just doesn't act on its quorum. */
#define QUESTIONS(h, w) \
	:: d_step { phase[h] == SURVIVE_WATCHING && !gave_up[h] && ASKS(h, w) && AT_REST(w) && OWNER(w_entry[w]) != h && \
		    (!stamp[h] || stamp[h] == w_stamp[w]) -> peek(h, w) } \
	:: d_step { phase[h] == SURVIVE_PREPARING && ASKS(h, w) && promised[w] <= ballot[h] -> promised[w] = ballot[h]; hears(h, w) } \
	:: d_step { phase[h] == SURVIVE_PREPARING && promised[w] < ballot[h] -> promised[w] = ballot[h] } \
	:: d_step { WRITES(h) && ASKS(h, w) && TAKES(w, stamp[h]) -> write(h, w) } \
	:: d_step { on_quorum[h] && TAKES(w, stamp[h]) -> take(w, stamp[h], entry[h]) }

#define WITNESS(w) QUESTIONS(0, w) QUESTIONS(1, w) \
	:: d_step { late_stamp && TAKES(w, late_stamp) -> take(w, late_stamp, late_entry) }

#define HOST(h) \
	:: d_step { phase[h] != SURVIVE_SETTLING && !gave_up[h] && NEXT_BALLOT(h) <= BALLOTS -> \
		    ballot[h] = NEXT_BALLOT(h); enter(h, SURVIVE_PREPARING) } \
	:: d_step { PREPARED(h) && changes < CHANGES -> stamp[h] = STAMP(ballot[h]); enter(h, SURVIVE_HOLDING); change(h) } \
	:: d_step { PREPARED(h) -> stamp[h] = STAMP(ballot[h]); enter(h, SURVIVE_SETTLING) } \
	:: d_step { MAY_CHANGE(h) -> entry[h] = DESCENT(entry[h]) | (VOTERS -> NEXT_VOTERS(h) : OLD_VOTERS); change(h) } \
	:: d_step { LATE && !late_stamp && WRITES(h) -> late_stamp = stamp[h]; late_entry = entry[h] } \
	:: d_step { phase[h] != SURVIVE_WATCHING -> enter(h, SURVIVE_WATCHING) }

active proctype world()
{
	d_step {
		phase[0] = SURVIVE_WATCHING; enter(0, SURVIVE_HOLDING); ballot[0] = 1; stamp[0] = STAMP(1); entry[0] = OLD_VOTERS;
		phase[1] = SURVIVE_WATCHING
	}
end:	do
	HOST(0) HOST(1) WITNESS(0) WITNESS(1) WITNESS(2)
#if VOTERS
	WITNESS(3)
#endif
#ifdef BREAK_PROMISE_UNWRITTEN
	:: promised[2] = BALLOT(w_stamp[2])
#endif
#ifdef BREAK_VOTER_OUTLIVES_STORE
	:: d_step { promised[2] = 0; w_stamp[2] = 0; w_entry[2] = 0 }
#endif
	od
}
