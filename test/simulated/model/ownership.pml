/*
 * Who owns the shared storage: a model for Spin of the head, claims, the hold, the lease, and the sessions that a successor inherits.
 * packages/core/src/formation/archive is the code, docs/internals/PROTOCOL.md has the invariants, and checks.ts the checks.
 *
 * The FIRST ensemble owns the head at the start, and one of its sessions holds the only lock. Any other can be founded by a claimant,
 * and give the lock to a session of its own. Any leader can win the head back. No step has to happen, so a partition (even a one-way
 * one), an outage or a frozen process is a run that omits some steps.
 *
 * Bounds
 * - ENSEMBLES ensembles, each of which gives the lock once. Only the session of FIRST can become long.
 * - Each ensemble has one swap in flight. One further swap, which its sender has given up, can land at any later time.
 * - One EVENT in a run. A database goes back to any head of FIRST, or loses it. Of the ensembles that exist then, only the owner
 *   reaches it again. These settings have no long session, which the earlier head would not know.
 * - It gets another service's dump at any time, even beside a leader that has been replaced. Nobody claims that head.
 * - Time has whole ticks. A grace is longer than a hold and a usual session together.
 *
 * Worst cases, each of which allows more than the code does
 * - An ensemble always has a leader with a quorum. It confirms its sessions for as long as it may, even if it has read that it is displaced.
 * - A read takes no time, and every replica watches the head without a break. A delayed answer is a delayed next step.
 * - An owner gives the lock without a lease. A later leader does not begin the time of the inherited sessions again.
 * - A leader offers a grace, or ends it, with any write of the head.
 *
 * Omitted: Zab and the casting vote, which pair.pml has; runs and the tail, which commits.pml has, so an append is one step here;
 * epochs and tokens (B4); clocks that drift or sleep; operators; liveness.
 */

/* The settings. checks.ts overrides them. */
#define NOTHING   0
#define RESTART   1     /* The database restarts, and keeps everything. */
#define GOES_BACK 2
#define DUMP      3     /* It gets the dump of another service. */
#define UPGRADE   4     /* FIRST has given the lock under 0.10.0, which has not saved that. */
#ifndef EVENT
#define EVENT NOTHING
#endif
#ifndef ENSEMBLES
#define ENSEMBLES 3
#endif
#ifndef GRACE           /* graceMs, in ticks. */
#define GRACE 0
#endif
#ifndef CLOSERS         /* The set of the ensembles that can close the head. */
#define CLOSERS 0
#endif
#ifndef HAS_LONG_SESSION
#define HAS_LONG_SESSION 0
#endif
#ifndef LOSES_HEAD      /* The database can also go back to a closed head, or to none. */
#define LOSES_HEAD 0
#endif
#ifndef IS_EMPTY        /* The claimants have no data. They wait as at a closed head, even if that is inherited or missing. */
#define IS_EMPTY 0
#endif
#ifndef WITHOUT         /* The rule that is left out. */
#define WITHOUT 0
#endif

/* The rules. Each is explained where KEEPS asks for it. */
mtype = {
  ONLY_OWN_HEAD, OWN_BEFORE_SERVING, HOLD, ONE_VERSION, LEASE, LEASE_FROM_SENDING, LEASE_NEEDS_ANSWER,
  KEEPS_SESSIONS,
  MARKER_BEFORE_CLOSE, WRITE_BEFORE_REOPEN, WAIT_AFTER_CLOSE, OUTWAIT_AGAIN, SESSION_IN_HEAD, LEASE_COVERS_SESSION,
  GRACE_ONLY_SESSIONS, GRACE_NEEDS_ANSWER, GRACE_ENDS_AT_SENDING, EXPIRY_AFTER_GRACE,
  DUTY_IN_HEAD, DUTY_OUTLASTS_LEADER, DUTY_IN_CLOSED_HEAD, WAIT_ADDS_GRACE,
  VERSION_HAS_ORIGIN, INHERITED_IS_OPEN, INHERITED_OUTWAITS, INHERITED_ADDS_GRACE, INHERITED_STAYS, INHERITED_CLAIM_LAPSES,
  HOLD_NEEDS_DATA, NO_HOLD_OUTWAITS, ONLY_ANCESTORS, DUMP_NEEDS_LEASE
}
#define KEEPS(rule) (WITHOUT != rule)

/* Times, in ticks. A lease, a grace or a session still holds in its last tick. */
#define LEASE_TIME    1
#define MARGIN        1
#define USUAL_SESSION 1
#define LONG_SESSION  2
#define HOLD_TIME     (LEASE_TIME + MARGIN)     /* holdMs */
#define EXPIRED       (LEASE_TIME + GRACE + 1)
#define MAX_SESSION   (HAS_LONG_SESSION -> LONG_SESSION : USUAL_SESSION)
#define MAX_WAIT      (HOLD_TIME + MAX_SESSION + GRACE)
#define sessionTime(isLong) (isLong -> LONG_SESSION : USUAL_SESSION)

#define FIRST   0
#define FOREIGN 8
#define NOBODY  9

/* Data is a set of writes. Bit e gives the lock to a session of ensemble e, and one more makes the session of FIRST long. */
#define bit(n) (1 << (n))
#define LONG bit(7)
#define has(set, subset) (((set) & (subset)) == (subset))
#define hasLongSession(data) (data == (bit(FIRST) | LONG))

typedef Head {
  byte owner, claimant
  bool isClosed, hasHold, hasGrace, namesLongSession
}
Head head
byte chain                      /* With its tail. */
byte watched                    /* How long the head has been unchanged. */

/* A compare-and-swap of the head. */
#define NONE      0
#define IN_FLIGHT 1
#define LANDED    2
typedef Swap {
  byte stage, age
  Head next
}
#define LATE ENSEMBLES
Swap swap[ENSEMBLES + 1]        /* One for each ensemble, and the late one. */

typedef Ensemble {
  bool isFounded, isMarkerClosed
  byte data
  byte leaseAge = EXPIRED
  bool hasGrace, coversLongSession      /* What its last acknowledged head says. */
  bool endsSessions                     /* Its claim has outwaited the old sessions, so its data has none. */
  bool owesGrace                        /* The duty to expire the inherited sessions later. */
  byte inheritedFor                     /* How long it has had those sessions. */
  bool isCutOff, replacesDump
}
Ensemble ensembles[ENSEMBLES]
#define me ensembles[e]
#define inherits(e) (ensembles[e].data != 0 && !has(ensembles[e].data, bit(e)) && !ensembles[e].endsSessions)

/* For a database. */
bool isInherited
byte forgotten = NOBODY         /* The owner when it went back. */

/* What only the checks know. */
byte holder = FIRST             /* The ensemble that has last given the lock. */
byte sessionLeft                /* Above 0 while its session may believe that it holds the lock. */
byte answered                   /* The writes that a client has seen. */
bool B12 = true, U1 = true, U8 = true
byte i, count                   /* 0 between two steps. */

/* LEASE: a leader serves only under a lease. LEASE_COVERS_SESSION: a long session suspends it, until the head names that session.
   GRACE_ONLY_SESSIONS: a successor serves data at once, so beyond its lease a leader confirms nothing else. */
#define isOpen(e) (!ensembles[e].isMarkerClosed && \
  (e != FIRST || !hasLongSession(ensembles[e].data) || ensembles[e].coversLongSession || !KEEPS(LEASE_COVERS_SESSION)))
#define hasLease(e) (ensembles[e].leaseAge <= LEASE_TIME || (e == FIRST && !KEEPS(LEASE)))
#define isInGrace(e) (ensembles[e].hasGrace && ensembles[e].leaseAge < EXPIRED)
#define serves(e) (isOpen(e) && (hasLease(e) || (isInGrace(e) && !KEEPS(GRACE_ONLY_SESSIONS))))
#define confirms(e) (isOpen(e) && (hasLease(e) || isInGrace(e)))

/* A claimant of an ordinary head waits only for the lease (HOLD), and keeps the sessions. Any other outwaits them, and ends them:
   - WAIT_AFTER_CLOSE: a closed head has no lease, but may still have sessions. INHERITED_IS_OPEN: it may have been opened since.
   - NO_HOLD_OUTWAITS: the chain may lack a lock.
   - OUTWAIT_AGAIN: an ensemble that has lost its claim may have ended or expired sessions that the owner still confirms.
   It waits for the longest session (SESSION_IN_HEAD), and for the head's grace (WAIT_ADDS_GRACE). */
#define isClosedNow (head.isClosed && head.claimant == NOBODY && (!isInherited || IS_EMPTY || !KEEPS(INHERITED_IS_OPEN)))
#define mayKeepSessions (!head.isClosed && (head.hasHold || !KEEPS(NO_HOLD_OUTWAITS)) && (!me.isFounded || !KEEPS(OUTWAIT_AGAIN)))
#define awaitsGrace (head.hasGrace && KEEPS(WAIT_ADDS_GRACE))
#define sessionWait (sessionTime(head.namesLongSession && KEEPS(SESSION_IN_HEAD)) + (awaitsGrace -> GRACE : 0))
#define waitTime (isClosedNow -> (KEEPS(WAIT_AFTER_CLOSE) -> MARGIN + sessionWait : 0) \
  : (KEEPS(HOLD) -> HOLD_TIME : 0) + (mayKeepSessions -> 0 : sessionWait))

/* KEEPS_SESSIONS: an inherited session has its whole timeout. EXPIRY_AFTER_GRACE: its former leader may confirm it for that much longer. */
#define expiryTime ((KEEPS(KEEPS_SESSIONS) -> sessionTime(hasLongSession(me.data)) : 0) + (me.owesGrace && KEEPS(EXPIRY_AFTER_GRACE) -> GRACE : 0))

inline copy(to, from) {
  to.owner = from.owner; to.claimant = from.claimant; to.isClosed = from.isClosed
  to.hasHold = from.hasHold; to.hasGrace = from.hasGrace; to.namesLongSession = from.namesLongSession
}

inline clear(s) {
  s.stage = NONE; s.age = 0; s.next.owner = 0; s.next.claimant = 0; s.next.isClosed = false
  s.next.hasHold = false; s.next.hasGrace = false; s.next.namesLongSession = false
}

#define raise(time, limit) time = (time < limit -> time + 1 : time)

/* U8: no two ensembles serve at once. U1: the lock has one owner. B12: unless the storage loses data, it has every answered write,
   and so has its owner. After a dump it has no data, so a former owner can return with its lock, once the later holder has lost it. */
inline check() {
  for (i : 0 .. ENSEMBLES - 1) {
    count = count + serves(i)
    if
    :: confirms(i) && has(ensembles[i].data, bit(i)) ->
      U1 = U1 && (holder == i || (EVENT == DUMP && sessionLeft == 0)); holder = i; sessionLeft = sessionTime(hasLongSession(ensembles[i].data)) + 1
    :: else
    fi
  }
  U8 = count <= 1; assert(U8)
  assert(U1)
  B12 = EVENT > RESTART || (has(chain, answered) && has(ensembles[head.owner % ENSEMBLES].data, answered)); assert(B12)
  i = 0; count = 0
}

/* The sender stops waiting for its swap, which may have landed, or may still land. */
inline giveUp() {
  if
  :: swap[e].stage == IN_FLIGHT -> swap[LATE].stage = IN_FLIGHT; copy(swap[LATE].next, swap[e].next)
  :: else
  fi
  clear(swap[e])
}

inline failSwaps() {
  for (i : 0 .. ENSEMBLES) {
    if
    :: swap[i].stage == IN_FLIGHT -> clear(swap[i])
    :: else
    fi
  }
  i = 0
}

/* A renewal, a takeover and the last write all name the sender as the owner, and remove any claim.
   ONLY_OWN_HEAD: a leader needs its ensemble in the head, as the owner or as the claimant. It never replaces newer data.
   ONLY_ANCESTORS: an owner that the database has forgotten takes the head back, but not from a later one. */
#define isFree (swap[e].stage == NONE && !me.isCutOff)
#define mayWrite (isFree && me.isFounded && has(me.data, chain) && (head.owner == e || head.claimant == e || !KEEPS(ONLY_OWN_HEAD) || \
  (forgotten == e && (head.owner == FIRST || !KEEPS(ONLY_ANCESTORS))) || (head.owner == FOREIGN && me.replacesDump)))

inline sendAsOwner(closes, offersGrace) {
  swap[e].stage = IN_FLIGHT; swap[e].next.owner = e; swap[e].next.claimant = NOBODY; swap[e].next.isClosed = closes
  swap[e].next.namesLongSession = hasLongSession(me.data)
  /* HOLD_NEEDS_DATA: this head is not inherited, but the chain may still lack what the database has lost, or 0.10.0 has not saved. */
  swap[e].next.hasHold = chain == me.data || !KEEPS(HOLD_NEEDS_DATA)
  /* DUTY_IN_HEAD, DUTY_IN_CLOSED_HEAD: the next successor can come before the grace of the inherited sessions has ended. */
  swap[e].next.hasGrace = offersGrace || (me.owesGrace && (closes -> KEEPS(DUTY_IN_CLOSED_HEAD) : KEEPS(DUTY_IN_HEAD)))
  /* GRACE_ENDS_AT_SENDING: a head without a grace can land without an answer. GRACE_NEEDS_ANSWER: one with a grace may never land. */
  me.hasGrace = (swap[e].next.hasGrace -> me.hasGrace || !KEEPS(GRACE_NEEDS_ANSWER) : me.hasGrace && !KEEPS(GRACE_ENDS_AT_SENDING))
  printf("ensemble %d sends a head: closed %d, hold %d, grace %d\n", e, closes, swap[e].next.hasHold, swap[e].next.hasGrace)
  check()
}

inline renewLease() {
  me.leaseAge = swap[e].age; me.hasGrace = swap[e].next.hasGrace; me.coversLongSession = swap[e].next.namesLongSession
}

inline append(write) { me.data = me.data | write; chain = me.data; answered = me.data }

proctype ensemble(byte e) {
  do
  /* A claimant judges only the content of the head, so it needs no answer.
     INHERITED_CLAIM_LAPSES: its claim may have followed the short hold, but an inherited head would make it end the sessions. */
#define holdsClaim (head.claimant == e && (!isInherited || !KEEPS(INHERITED_CLAIM_LAPSES)))
  :: d_step { isFree && head.owner != e && head.owner != FOREIGN && !holdsClaim && watched >= waitTime ->
      printf("ensemble %d sends a claim\n", e)
      swap[e].stage = IN_FLIGHT; copy(swap[e].next, head); swap[e].next.claimant = e }
  /* OWN_BEFORE_SERVING: a claim gives no lease, because the owner can still remove it. */
  :: d_step { !me.isFounded && holdsClaim ->
      me.endsSessions = !mayKeepSessions; me.owesGrace = mayKeepSessions && head.hasGrace && chain != 0
      printf("ensemble %d is founded, and ends the old sessions: %d\n", e, me.endsSessions)
      me.isFounded = true; me.data = chain; me.leaseAge = (KEEPS(OWN_BEFORE_SERVING) -> EXPIRED : 0); check() }

  :: d_step { mayWrite -> sendAsOwner(false, false) }
  :: d_step { mayWrite && GRACE > 0 -> sendAsOwner(false, true) }
  /* LEASE_FROM_SENDING: the hold can begin as soon as the swap lands, however late its answer is.
     The marker opens only after such an answer: see WRITE_BEFORE_REOPEN. */
  :: d_step { swap[e].stage == LANDED ->
      printf("ensemble %d gets the answer\n", e)
      swap[e].age = (KEEPS(LEASE_FROM_SENDING) -> swap[e].age : 0)
      renewLease(); me.isMarkerClosed = false; clear(swap[e]); check() }
  /* LEASE_NEEDS_ANSWER: a request that has failed renews nothing. */
  :: d_step { swap[e].stage != NONE ->
      printf("ensemble %d gives up its request\n", e)
      if :: !KEEPS(LEASE_NEEDS_ANSWER) && swap[e].next.claimant == NOBODY -> renewLease() :: else fi
      giveUp(); check() }
  /* A new leader has no lease. DUTY_OUTLASTS_LEADER: it finds the duty in the marker. */
  :: d_step { me.isFounded ->
      printf("ensemble %d elects another leader\n", e)
      giveUp(); me.leaseAge = EXPIRED; me.hasGrace = false; me.coversLongSession = false; me.replacesDump = false
      me.owesGrace = me.owesGrace && KEEPS(DUTY_OUTLASTS_LEADER) }

  /* Writes. */
#define mayAppend (me.isFounded && !me.isCutOff && head.owner == e && head.claimant == NOBODY && !head.isClosed && !isInherited)
  :: d_step { mayAppend && !has(me.data, bit(e)) && (!inherits(e) || me.inheritedFor >= expiryTime) ->
      printf("ensemble %d gives the lock to a session of its own\n", e)
      append(bit(e)); U1 = sessionLeft == 0; holder = e
      me.owesGrace = false; me.inheritedFor = 0; me.endsSessions = false; check() }
  :: d_step { HAS_LONG_SESSION && mayAppend && e == FIRST && me.data == bit(FIRST) ->
      printf("the session of ensemble %d becomes long\n", e)
      append(LONG); check() }
  :: d_step { mayAppend && chain != me.data -> printf("ensemble %d uploads what the chain lacks\n", e); chain = me.data }

  /* Closing. MARKER_BEFORE_CLOSE: the ensemble stops serving first. */
  :: d_step { has(CLOSERS, bit(e)) && head.owner == e && !me.isMarkerClosed -> printf("ensemble %d closes the marker\n", e); me.isMarkerClosed = true }
  :: d_step { has(CLOSERS, bit(e)) && mayWrite && head.owner == e && (me.isMarkerClosed || !KEEPS(MARKER_BEFORE_CLOSE)) -> sendAsOwner(true, false) }
  /* WRITE_BEFORE_REOPEN: reading an open head is not enough, because a closed one can still land. */
  :: d_step { !KEEPS(WRITE_BEFORE_REOPEN) && me.isMarkerClosed && head.owner == e && !head.isClosed ->
      printf("ensemble %d reads an open head, and opens the marker\n", e)
      me.isMarkerClosed = false; check() }

  /* INHERITED_STAYS: a casting vote or an alias would make a closed head an ordinary one. */
  :: d_step { !KEEPS(INHERITED_STAYS) && isInherited && head.owner == e && !me.isCutOff ->
      printf("a voter of ensemble %d swaps its vote into the head\n", e)
      isInherited = false; watched = 0; failSwaps() }
  /* DUMP_NEEDS_LEASE: a leader that was not serving may have a successor. The wait for the dump's own owner is left out, because
     two services share no lock. */
  :: d_step { me.isFounded && head.owner == FOREIGN && !me.replacesDump && (serves(e) || !KEEPS(DUMP_NEEDS_LEASE)) ->
      printf("ensemble %d finds the dump of another service\n", e)
      me.replacesDump = true }
  od
}

/* Lets the swap s take effect. All others have the former version, and fail. ONE_VERSION: a hold counts only the time of one version. */
proctype storage(byte s) {
  do
  :: d_step { swap[s].stage == IN_FLIGHT ->
      printf("a swap lands: owner %d, claimant %d, closed %d\n", swap[s].next.owner, swap[s].next.claimant, swap[s].next.isClosed)
      copy(head, swap[s].next); isInherited = false; watched = (KEEPS(ONE_VERSION) -> 0 : watched)
      /* Only the answer to an open head of the owner has an effect. */
      if
      :: s != LATE && head.claimant == NOBODY && !head.isClosed -> swap[s].stage = LANDED
      :: else
      fi
      failSwaps(); check() }
  od
}

/* VERSION_HAS_ORIGIN: every version is new, so no swap in flight lands, and no hold continues.
   INHERITED_OUTWAITS: an open head is read without its hold, because its chain may lack a lock.
   INHERITED_ADDS_GRACE: and with a grace, which a head that the database has forgotten may have had. */
inline inherit() {
  isInherited = true; failSwaps(); watched = (KEEPS(VERSION_HAS_ORIGIN) -> 0 : MAX_WAIT)
  head.hasHold = head.hasHold && (head.isClosed || !KEEPS(INHERITED_OUTWAITS))
  head.hasGrace = head.hasGrace || (GRACE > 0 && !head.isClosed && KEEPS(INHERITED_ADDS_GRACE))
}

/* A missing head is like a closed one. */
inline goBack(to, closed, itsChain) {
  printf("the database goes back: owner %d, closed %d, chain %d\n", to, closed, itsChain)
  forgotten = (to == FIRST -> head.owner : NOBODY)
  for (i : 0 .. ENSEMBLES - 1) { ensembles[i].isCutOff = to == FIRST && ensembles[i].isFounded && i != head.owner }
  head.owner = to; head.claimant = NOBODY; head.isClosed = closed; head.hasHold = true; head.hasGrace = false; chain = itsChain
  inherit()
}

proctype database() {
end:
  if
  :: d_step { EVENT == RESTART -> printf("the database restarts\n"); inherit() }
  :: d_step { EVENT == GOES_BACK -> goBack(FIRST, false, 0) }
  :: d_step { EVENT == GOES_BACK && LOSES_HEAD -> goBack(FIRST, true, 0) }
  :: d_step { EVENT == GOES_BACK -> goBack(FIRST, false, bit(FIRST)) }
  :: d_step { EVENT == DUMP -> goBack(FOREIGN, false, 0) }
  fi
}

proctype clock() {
  do
  :: d_step {
      printf("a tick\n")
      raise(watched, MAX_WAIT); sessionLeft = sessionLeft - (sessionLeft > 0)
      for (i : 0 .. ENSEMBLES - 1) {
        raise(swap[i].age, (swap[i].stage != NONE && swap[i].next.claimant == NOBODY && !swap[i].next.isClosed -> EXPIRED : 0))
        raise(ensembles[i].leaseAge, EXPIRED)
        raise(ensembles[i].inheritedFor, (inherits(i) -> MAX_SESSION + GRACE : 0))
        /* What can have no effect any more is forgotten, which saves states. */
        if
        :: !hasLease(i) && !isInGrace(i) && KEEPS(GRACE_NEEDS_ANSWER) ->
          ensembles[i].leaseAge = EXPIRED; ensembles[i].hasGrace = false; ensembles[i].coversLongSession = false
        :: else
        fi
      }
      check() }
  od
}

init {
  byte e
  atomic {
    me.isFounded = true; me.data = bit(FIRST); me.leaseAge = 0; answered = me.data
    head.owner = FIRST; head.claimant = NOBODY; head.hasHold = EVENT != UPGRADE; chain = (EVENT == UPGRADE -> 0 : me.data)
    check()
    for (e : 0 .. ENSEMBLES - 1) { run ensemble(e) }
    for (e : 0 .. ENSEMBLES) { run storage(e) }
    run clock(); run database()
  }
}
