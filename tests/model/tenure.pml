/* Tenure, fence and lease of one protected guest in time: an owner with its agent and watchdog, three witnesses, and a
 * standby that tries to take the guest at any moment.
 *
 *   clocks   A tick is 5 s, in which a clock advances by 4.5 to 5.5 s. So a timer may end as soon as the fastest clock says,
 *            and must end when the slowest does. Time has no bound.
 *   network  Any question and any answer may be lost or late, which covers every cut, also one way.
 *   faults   The owner's peer stands still, or crashes. Its agent hangs while the guest runs. A witness restarts.
 *   bounds   BALLOTS is the highest ballot. CHANGES counts how often the owner goes from RUNS to KEPT, or back.
 *
 * It must hold that the guest never runs on the owner once the standby has taken it. Every variant BREAK_... takes one rule
 * away. */

#ifndef BALLOTS
#define BALLOTS 2
#endif
#ifndef CHANGES
#define CHANGES 0
#endif

/* In tenths of a second. */
#define TENURE 120
#define RESET 180
#ifdef BREAK_LEASE_IGNORES_DRIFT
#define LEASE 201
#else
#define LEASE 221
#endif
#define SOONEST(t) ((t + 54) / 55)
#define LATEST(t) ((t + 44) / 45)

#define RUNS 0
#define KEPT 1
#define TAKEN 2
#define IDLE 0
#define PREPARING 1
#define HOLDING 2
#define OWNER 0
#define TAKER 1
#define QUORUM(m) ((m) == 3 || (m) >= 5)
#define STAMP(b) ((b) * 8)

byte promised[3] = 1, w_stamp[3] = STAMP(1), w_entry[3], lease[3] = SOONEST(LEASE);
byte phase[2], ballot[2], stamp[2], entry[2], answered[2];
byte asked;        /* ticks since the owner asked */
byte fence_age;    /* ticks since the agent's tenure began */
bit on_quorum = 1, is_free, hung, runs_here = 1, runs_there;
byte changes;

inline enter(h, to)
{
	phase[h] = to; answered[h] = 0; stamp[h] = 0; entry[h] = 0;
	if
	:: h == OWNER -> on_quorum = 0; asked = 0
	:: else
	fi
}

#ifdef BREAK_LEASE_IGNORED
#define OPEN(h, w) true
#else
#define OPEN(h, w) (h == OWNER || !lease[w])
#endif

inline prepare(h, w)
{
	promised[w] = ballot[h];
	answered[h] = answered[h] | 1 << w;
	if
	:: w_stamp[w] > stamp[h] -> stamp[h] = w_stamp[w]; entry[h] = w_entry[w]
	:: else
	fi
}

inline write(h, w)
{
	promised[w] = ballot[h]; w_stamp[w] = stamp[h]; w_entry[w] = entry[h];
	answered[h] = answered[h] | 1 << w;
	lease[w] = (h == OWNER -> SOONEST(LEASE) : 0)
}

/* A quorum has answered the owner. */
inline renewed()
{
#ifdef BREAK_TENURE_FROM_ANSWER
	asked = 0;
#endif
	is_free = entry[OWNER] == KEPT;
	fence_age = (is_free -> 0 : (asked < fence_age -> asked : fence_age));
	runs_here = runs_here || fence_age < LATEST(TENURE);
	on_quorum = 1; answered[OWNER] = 0; asked = 0
}

inline change()
{
	entry[OWNER] = (entry[OWNER] == RUNS -> KEPT : RUNS);
#ifdef BREAK_FREE_BEFORE_QUORUM
	is_free = entry[OWNER] == KEPT;
#else
#ifndef BREAK_RUNS_BEFORE_FENCE
	is_free = 0;
#endif
#endif
	stamp[OWNER]++; changes++; on_quorum = 0; answered[OWNER] = 0; asked = 0
}

#define MUST_PAUSE (runs_here && !hung && fence_age >= LATEST(TENURE))
#ifdef BREAK_NO_WATCHDOG
#define MUST_RESET false
#else
#define MUST_RESET (runs_here && fence_age >= LATEST(RESET))
#endif
#define LESS(t) t = (t -> t - 1 : 0)
#define MORE(t, most) t = (t < most -> t + 1 : t)

/* A question that no witness has answered yet counts as asked now, which gives the longest tenure. */
inline tick()
{
	LESS(lease[0]); LESS(lease[1]); LESS(lease[2]);
	MORE(asked, (phase[OWNER] == HOLDING && answered[OWNER] -> LATEST(RESET) : 0));
	MORE(fence_age, (is_free -> 0 : LATEST(RESET)))
}

#ifdef BREAK_KEPT_IS_TAKEN
#define CLAIMS(h) (h == TAKER || entry[h] != TAKEN)
#else
#define CLAIMS(h) (entry[h] != (h == OWNER -> TAKEN : KEPT))
#endif
#ifdef BREAK_ONE_WITNESS_RENEWS
#define RENEWS(m) (m)
#else
#define RENEWS(m) QUORUM(m)
#endif
#define ASKS(h, w) (!(answered[h] >> w & 1) && promised[w] <= ballot[h])
#define QUESTIONS(h, w) \
	:: d_step { phase[h] == PREPARING && ASKS(h, w) && OPEN(h, w) -> prepare(h, w) } \
	:: d_step { phase[h] == HOLDING && ASKS(h, w) -> write(h, w) }
#define HOST(h) QUESTIONS(h, 0) QUESTIONS(h, 1) QUESTIONS(h, 2) \
	:: d_step { ballot[h] + 2 <= BALLOTS && !(h == OWNER && hung) -> ballot[h] = ballot[h] + 2; enter(h, PREPARING) } \
	:: d_step { phase[h] == PREPARING && QUORUM(answered[h]) && CLAIMS(h) -> \
		    phase[h] = HOLDING; answered[h] = 0; stamp[h] = STAMP(ballot[h]); entry[h] = (h == TAKER -> TAKEN : entry[h]) }

active proctype world()
{
	d_step { phase[OWNER] = HOLDING; ballot[OWNER] = 1; stamp[OWNER] = STAMP(1) }
end:	do
	HOST(OWNER) HOST(TAKER)
	:: d_step { phase[OWNER] == HOLDING && RENEWS(answered[OWNER]) -> renewed(); assert(!(runs_here && runs_there)) }
	:: d_step { phase[OWNER] == HOLDING -> answered[OWNER] = 0; asked = 0 }
	:: d_step { on_quorum && changes < CHANGES -> change() }
	:: d_step { phase[TAKER] == HOLDING && QUORUM(answered[TAKER]) -> runs_there = 1; enter(TAKER, IDLE); assert(!(runs_here && runs_there)) }
	:: d_step { !MUST_PAUSE && !MUST_RESET -> tick() }
	:: d_step { MUST_PAUSE || MUST_RESET -> runs_here = 0; hung = 0 }
	:: d_step { MUST_PAUSE -> hung = 1; enter(OWNER, IDLE) }
#ifdef BREAK_RESTART_ENDS_LEASE
	:: lease[2] = 0
#else
	:: lease[2] = SOONEST(LEASE)
#endif
#ifdef BREAK_RESTART_BEGINS_TENURE
	:: d_step { phase[OWNER] == PREPARING -> fence_age = 0 }
#endif
#ifdef BREAK_LOST_STORE_FREES
	:: d_step { enter(OWNER, IDLE); is_free = 1; fence_age = 0 }
#endif
	od
}
