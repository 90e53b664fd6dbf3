/*
 * Read leases: a model for Spin of three peers that read without asking their leader. packages/core/src/zab/held-lease.ts,
 * granted-leases.ts and noted-leases.ts are the code, docs/internals/PROTOCOL.md has invariant C12, and checks.ts the checks.
 *
 * All writes change one znode, and every leader proposes the same entry at a position of the log. One entry may change the
 * voters. Time passes in ticks: a holder uses its lease for HELD ticks, and the others wait for NOTED.
 *
 * Bounds: ENTRIES entries, ELECTIONS elections, one MISHAP in a run, and one request in flight for each peer.
 *
 * Worst cases, each of which allows more than the code does
 * - A request, a ping and a receipt arrive at once, so that every wait ends as early as it can. A grant takes any time.
 * - An entry is durable as soon as it is received. A leader grants leases to holders that are late.
 *
 * Omitted: the rules of Zab that keep a log, which pair.pml has; the shared storage's lease, which ownership.pml has; liveness.
 */

/* The settings. checks.ts overrides them. */
#define NOTHING 0
#define RESTART 1       /* A peer restarts, and forgets what it has noted. */
#define DRIFT   2       /* The clock of a holder loses a tick. */
#define SLEEP   3       /* The monotonic clock of a holder stops. */
#define CLOSE   4       /* The leader closes the head, and another ensemble continues at once. */
#ifndef MISHAP
#define MISHAP NOTHING
#endif
#ifndef ENTRIES
#define ENTRIES 1
#endif
#ifndef ELECTIONS
#define ELECTIONS 1
#endif
#ifndef FIRST_VOTERS    /* A set of peers. */
#define FIRST_VOTERS 7
#endif
#ifndef NEXT_VOTERS     /* If they differ, the first entry makes these the voters. */
#define NEXT_VOTERS FIRST_VOTERS
#endif
#ifndef READERS         /* The set of peers that want a lease. */
#define READERS 5
#endif
#ifndef WITHOUT         /* The rule that is left out. */
#define WITHOUT 0
#endif

/* The rules. Each is explained where KEEPS asks for it. */
mtype = {
  PENDING_WRITES, QUORUM_NOTES, FROM_REQUEST, RECEIVE_FIRST, MARGIN, WALL_CLOCK,
  COMMIT_WAITS, EARLY_COMMIT_WAITS, OUTLASTS_LINK, DROP_ON_LEAVING, DROP_ON_VOTERS,
  NEW_LEADER_WAITS, OWN_NOTES, RESTART_NOTES_ALL, JOINED_AFTER_QUORUM, CLOSE_WAITS
}
#define KEEPS(rule) (WITHOUT != rule)

/* MARGIN: the others wait longer than a holder reads, so that its clock may be slow. */
#define HELD  1
#define NOTED (KEEPS(MARGIN) -> 2 : 1)

#define NOBODY 3
#define bit(n) (1 << (n))
#define has(set, n) ((set) >> (n) & 1)
#define size(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1))

#define IDLE        0
#define ELECTED     1   /* It collects promises. */
#define PROMISED    2   /* A quorum has promised. */
#define ESTABLISHED 3
#define CLOSING     4
typedef Peer {
  byte promised = 1, current = 1, role, leader, promises
  bool isSynced = true
  byte received, applied
  byte lease                            /* The ticks for which it may still read. */
  byte asked, echoes, grant             /* Its request: 1 + the ticks left of it, who has noted it, and 1 + the commit in its grant. */
  byte noted[3]                         /* The ticks for which each peer may still hold a lease. */
}
Peer peers[3]
#define me peers[p]
#define mine peers[me.leader]

byte castingVote = NOBODY, sleeper = NOBODY, lastEpoch = 1
bool hasHappened, isClosed

/* What only the checks know. */
byte committed
bool C12 = true
byte i                                  /* 0 between two steps. */

#define changesVoters (FIRST_VOTERS != NEXT_VOTERS)
#define isQuorumOf(set, voters, p) \
  (2 * size((set) & (voters)) > size(voters) || (voters == FIRST_VOTERS && castingVote == p && has(set, p)))
/* Z18: both configurations decide until the new one is known to be committed. */
#define isQuorum(set, p) ((isQuorumOf(set, FIRST_VOTERS, p) || (changesVoters && peers[p].applied > 0)) && \
  (isQuorumOf(set, NEXT_VOTERS, p) || peers[p].received == 0 || !changesVoters))
#define isReconfiguring(p) (changesVoters && peers[p].received > 0 && peers[p].applied == 0)

#define follows(q, p) (peers[q].leader == p && peers[q].isSynced && peers[q].promised == peers[p].promised)
#define setOf(holds) (holds(0) | holds(1) << 1 | holds(2) << 2)
#define leads(p) (peers[p].role >= ESTABLISHED)
#define isServed (me.leader != NOBODY && follows(p, me.leader) && leads(me.leader))
#define notesNone(p) (peers[p].noted[0] + peers[p].noted[1] + peers[p].noted[2] == 0)

/* PENDING_WRITES: a holder does not read a znode that a received entry changes. */
#define mayRead(q) (peers[q].lease > 0 && sleeper != q && (peers[q].received == peers[q].applied || !KEEPS(PENDING_WRITES)))
#define isStale(q) (mayRead(q) && (peers[q].applied < committed || isClosed))
inline check() { C12 = !isStale(0) && !isStale(1) && !isStale(2); i = 0; assert(C12) }

inline forgetRequest(q) { peers[q].asked = 0; peers[q].echoes = 0; peers[q].grant = 0 }
inline drop(q) { peers[q].lease = 0; forgetRequest(q) }

/* DROP_ON_LEAVING: a new leader does not wait for a holder that has joined it. */
inline leave(q) {
  if :: KEEPS(DROP_ON_LEAVING) -> drop(q) :: else -> forgetRequest(q) fi
  peers[q].leader = NOBODY; peers[q].isSynced = false; peers[q].role = IDLE; peers[q].promises = 0
}

inline ask() {
  isServed && has(READERS, p) && me.asked == 0 && mine.role != CLOSING ->
  printf("peer %d asks peer %d for a lease\n", p, me.leader)
  me.asked = HELD + 1; me.echoes = bit(me.leader); mine.noted[p] = NOTED
}

/* A ping names all holders, so it replaces what the peer has noted. */
inline echo() {
  isServed && me.leader != p ->
  printf("peer %d echoes a ping of peer %d\n", p, me.leader)
  for (i : 0 .. 2) {
    me.noted[i] = (mine.noted[i] > 0 -> NOTED : 0)
    if :: peers[i].echoes != 0 && peers[i].leader == me.leader && peers[i].grant == 0 -> peers[i].echoes = peers[i].echoes | bit(p) :: else fi
  }
}

/* QUORUM_NOTES: a later leader must hear of the lease. */
inline grantLease() {
  me.echoes != 0 && me.grant == 0 && isServed && mine.role != CLOSING && !isReconfiguring(me.leader) &&
    (isQuorum(me.echoes, me.leader) || !KEEPS(QUORUM_NOTES)) ->
  printf("peer %d grants peer %d a lease\n", me.leader, p)
  me.grant = committed + 1; me.echoes = 0
}

/* RECEIVE_FIRST: earlier commits have not waited for this holder. FROM_REQUEST: a grant can be old when it arrives. */
inline takeLease() {
  me.grant > 0 && (me.received + 1 >= me.grant || !KEEPS(RECEIVE_FIRST)) ->
  printf("peer %d takes its lease\n", p)
  me.lease = (KEEPS(FROM_REQUEST) -> me.asked - 1 : HELD); forgetRequest(p)
}

inline giveBack() {
  isServed && mine.noted[p] > 0 ->
  printf("peer %d gives its lease back\n", p)
  drop(p); mine.noted[p] = 0
}

/* DROP_ON_VOTERS: a quorum of the next voters need not have noted the lease. */
inline append(q) {
  peers[q].received++
  if :: changesVoters && peers[q].received == 1 && KEEPS(DROP_ON_VOTERS) -> drop(q) :: else fi
}

#define hasEntry(q) (follows(q, leader) && peers[q].received > peers[p].applied)
/* OUTLASTS_LINK: a leader cannot tell whether a holder has noticed the end of their link. */
#define isAwaited(q) (peers[leader].noted[q] > 0 && !hasEntry(q) && (follows(q, leader) || peers[q].leader != leader || KEEPS(OUTLASTS_LINK)))
inline commit() {
  me.applied++
  committed = (me.applied > committed -> me.applied : committed)
}

inline elect() {
  me.leader == NOBODY && lastEpoch <= ELECTIONS && (has(FIRST_VOTERS, p) || me.received > 0) ->
  printf("peer %d is elected\n", p)
  lastEpoch++; me.promised = lastEpoch; me.leader = p; me.role = ELECTED; me.promises = bit(p)
  /* OWN_NOTES: the leader may be the only one of its quorum that has noted a lease. */
  if :: !KEEPS(OWN_NOTES) -> for (i : 0 .. 2) { me.noted[i] = 0 } :: else fi
}

#define recency(q) (10 * peers[q].current + peers[q].received)
inline promise(n) {
  me.leader == NOBODY && peers[n].role != IDLE && me.promised <= peers[n].promised &&
    (recency(p) <= recency(n) || peers[n].role != ELECTED) ->
  printf("peer %d promises the epoch of peer %d\n", p, n)
  me.promised = peers[n].promised; me.leader = n
  if
  :: peers[n].role == ELECTED ->
    peers[n].promises = peers[n].promises | bit(p)
    for (i : 0 .. 2) { if :: me.noted[i] > peers[n].noted[i] -> peers[n].noted[i] = me.noted[i] :: else fi }
  :: else
  fi
}

/* JOINED_AFTER_QUORUM: until a quorum has promised, a peer that has only asked to follow can get a lease from the former leader. */
inline approach(n) {
  !KEEPS(JOINED_AFTER_QUORUM) && me.leader == NOBODY && peers[n].role == ELECTED ->
  printf("peer %d asks to follow peer %d, and gives up\n", p, n)
  me.promises = bit(n)
}

proctype peer(byte p) {
  byte leader                           /* 0 between two steps. */
  do
  :: d_step { ask(); check() }
  :: d_step { echo(); check() }
  :: d_step { grantLease(); check() }
  :: d_step { takeLease(); check() }
  :: d_step { giveBack(); check() }
  :: d_step { me.role == ESTABLISHED && me.received < ENTRIES -> printf("peer %d proposes an entry\n", p); append(p); check() }
  :: d_step { isServed && me.received < mine.received -> printf("peer %d receives an entry\n", p); append(p); check() }
  :: d_step { isServed && me.applied < mine.applied && me.applied < me.received -> printf("peer %d applies an entry\n", p); me.applied++; check() }
  :: d_step { me.leader != NOBODY && leads(me.leader) && follows(p, me.leader) && me.applied < me.received ->
      leader = me.leader
      if
      /* COMMIT_WAITS: a holder that lacks the entry would not know that its znode has changed. */
      :: leader == p && isQuorum(setOf(hasEntry), p) && (setOf(isAwaited) == 0 || !KEEPS(COMMIT_WAITS)) ->
        printf("peer %d commits an entry\n", p); commit()
      /* EARLY_COMMIT_WAITS: the same holds if a follower commits at LEADER-ACK. */
      :: leader != p && !isReconfiguring(leader) && isQuorum(bit(p) | bit(leader), leader) && (setOf(isAwaited) == 0 || !KEEPS(EARLY_COMMIT_WAITS)) ->
        printf("peer %d commits an entry early\n", p); commit()
      :: else
      fi
      leader = 0; check() }
  :: d_step { me.leader != NOBODY -> printf("peer %d leaves its leader, or steps down\n", p); leave(p); check() }
  :: d_step { !KEEPS(OUTLASTS_LINK) && isServed && me.leader != p ->
      printf("peer %d loses its link to peer %d, which has not noticed that\n", me.leader, p); me.isSynced = false; check() }
  :: d_step { elect(); check() }
  :: d_step { promise(0); check() } :: d_step { promise(1); check() } :: d_step { promise(2); check() }
  :: d_step { approach(0); check() } :: d_step { approach(1); check() } :: d_step { approach(2); check() }
  :: d_step { me.role == ELECTED && isQuorum(me.promises, p) ->
      printf("peer %d has the promises of a quorum\n", p)
      me.role = PROMISED; me.promises = 0; me.current = me.promised; me.isSynced = true; me.noted[p] = 0
      for (i : 0 .. 2) { if :: peers[i].role == IDLE && has(peers[i].promises, p) -> me.noted[i] = 0 :: else fi }
      check() }
  :: d_step { me.leader != NOBODY && !me.isSynced && mine.role >= PROMISED && me.promised == mine.promised && (me.current < me.promised || me.lease == 0) ->
      printf("peer %d takes the log of peer %d\n", p, me.leader)
      me.current = me.promised; me.received = mine.received; me.isSynced = true; mine.noted[p] = 0; check() }
  /* NEW_LEADER_WAITS: it commits its history, which the holders of earlier epochs may lack. */
#define hasHistory(q) follows(q, p)
  :: d_step { me.role == PROMISED && isQuorum(setOf(hasHistory), p) && (notesNone(p) || !KEEPS(NEW_LEADER_WAITS)) ->
      printf("peer %d is established\n", p)
      me.role = ESTABLISHED; me.applied = me.received
      committed = (me.applied > committed -> me.applied : committed)
      for (i : 0 .. 2) { me.noted[i] = 0 }
      check() }
  :: d_step { size(FIRST_VOTERS) == 2 && has(FIRST_VOTERS, p) && castingVote == NOBODY ->
      printf("peer %d gets the casting vote\n", p); castingVote = p; check() }
  /* RESTART_NOTES_ALL: it may have noted any lease before. */
  :: d_step { MISHAP == RESTART && !hasHappened ->
      printf("peer %d restarts\n", p)
      hasHappened = true; leave(p); drop(p)
      for (i : 0 .. 2) { me.noted[i] = (KEEPS(RESTART_NOTES_ALL) -> NOTED : 0) }
      check() }
  :: d_step { MISHAP == SLEEP && !hasHappened && me.lease > 0 -> printf("peer %d sleeps\n", p); hasHappened = true; sleeper = p; check() }
  :: d_step { sleeper == p -> printf("peer %d wakes up\n", p); sleeper = NOBODY; check() }
  /* CLOSE_WAITS: the successor of a closed head waits for nothing. */
  :: d_step { MISHAP == CLOSE && me.role == ESTABLISHED -> printf("peer %d begins to close the head\n", p); me.role = CLOSING; check() }
  :: d_step { me.role == CLOSING && !isClosed && (notesNone(p) || !KEEPS(CLOSE_WAITS)) ->
      printf("peer %d closes the head, and its successor writes\n", p); isClosed = true; check() }
  od
}

/* WALL_CLOCK: a holder counts the time that its wall clock has gained on its monotonic one. */
inline tick(slow) {
  printf("time passes\n")
  for (i : 0 .. 2) {
    if
    :: i != slow && (i != sleeper || KEEPS(WALL_CLOCK)) ->
      peers[i].lease = (peers[i].lease > 0 -> peers[i].lease - 1 : 0)
      peers[i].asked = (peers[i].asked > 1 -> peers[i].asked - 1 : peers[i].asked)
    :: else
    fi
    peers[i].noted[0] = (peers[i].noted[0] > 0 -> peers[i].noted[0] - 1 : 0)
    peers[i].noted[1] = (peers[i].noted[1] > 0 -> peers[i].noted[1] - 1 : 0)
    peers[i].noted[2] = (peers[i].noted[2] > 0 -> peers[i].noted[2] - 1 : 0)
  }
  check()
}

proctype time() {
  do
  :: d_step { tick(NOBODY) }
  :: d_step { MISHAP == DRIFT && !hasHappened -> printf("the clock of peer 0 is slow\n"); hasHappened = true; tick(0) }
  :: d_step { MISHAP == DRIFT && !hasHappened -> printf("the clock of peer 2 is slow\n"); hasHappened = true; tick(2) }
  od
}

init {
  atomic {
    peers[0].role = ESTABLISHED
    run peer(0); run peer(1); run peer(2); run time()
  }
}
