/*
 * Two voters that survive the loss of either: a model for Spin of Zab with reconfigurations and the casting vote.
 * packages/core/src/formation/archive/pair/casting-vote.ts is the code, docs/internals/PROTOCOL.md has the invariants, and checks.ts the checks.
 *
 * A pair names the ids of one head. An id is the head's nonce and an origin, the URL at which it is read. Origins 0 and 1 lead
 * to the same head, and origin 2 to a copy. There are no clocks, and no step has to happen.
 *
 * Bounds: PEERS peers, ENTRIES entries in a log, EPOCHS epochs, one EVENT in a run, and one swap in flight for each peer.
 *
 * Worst cases, each of which allows more than the code does
 * - A peer asks for the vote at any time, whatever the head's epoch and chain are, and even if the vote is of no use to it.
 * - A leader proposes any voters. A peer uses any origin in any step, as if it restarted with another URL.
 * - A peer learns of a committed configuration without its log. It keeps a vote that it has read across restarts.
 *
 * Omitted: claims, leases and sessions, which ownership.pml has; saves and older copies of a directory, which commits.pml has; liveness.
 */

/* The settings. checks.ts overrides them. */
#define NOTHING  0
#define LOST     1      /* Somebody deletes the head. */
#define COPIED   2      /* A copy appears, and the original lives on. */
#define SET_BACK 3      /* Somebody restores an earlier version. No rule can prevent a second vote then. */
#ifndef EVENT
#define EVENT NOTHING
#endif
#ifndef PEERS
#define PEERS 2
#endif
#ifndef ENTRIES
#define ENTRIES 2
#endif
#ifndef EPOCHS
#define EPOCHS 2
#endif
#ifndef FIRST_VOTERS    /* A set of peers. */
#define FIRST_VOTERS 3
#endif
#ifndef HAS_ALIAS       /* Origin 1 exists. */
#define HAS_ALIAS 0
#endif
#ifndef SWAPS_LAG       /* Otherwise a swap lands in the step that sends it. */
#define SWAPS_LAG 0
#endif
#ifndef RELAYS          /* Another replica may fetch the vote for a peer. */
#define RELAYS 0
#endif
#ifndef CHECKS_LOGS     /* Otherwise only U14 must hold. */
#define CHECKS_LOGS 1
#endif
#ifndef WITHOUT         /* The rule that is left out. */
#define WITHOUT 0
#endif

/* The rules. Each is explained where KEEPS asks for it. */
mtype = {
  VOTE_BY_SWAP, ONE_HOLDER, RECORD_RISES, RECORD_STAYS, BOTH_VERSIONS, ONLY_ITS_VERSIONS, ONLY_PAIRS,
  NEW_NONCE, ID_HAS_ORIGIN, ALIAS_BY_WRITE, ALIAS_IN_OWN_HEAD,
  ONE_LEADER, RELAY_SAME_HEAD, RELAY_IF_FREE
}
#define KEEPS(rule) (WITHOUT != rule)

#define NOBODY 9
#define bit(n) (1 << (n))
#define has(set, n) ((set) >> (n) & 1)
#define size(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1))

/* The content of a configuration is one byte: its voters, the origins that it names, and their nonce. A write is 0. */
#define votersOf(content) ((content) & 7)
#define idOf(nonce, origin) (bit(3 + (KEEPS(ID_HAS_ORIGIN) -> origin : 0)) | (nonce) << 6)
#define names(content, id) ((content & id & 56) != 0 && content >> 6 == id >> 6)

typedef Vote { byte holder = NOBODY, first, last, id }
typedef Head {
  bool isMissing, nonce
  Vote vote
  byte alias = NOBODY, aliasVersion     /* An origin through which a voter has written, and the pair that it has seen then. */
  byte epoch, writer = NOBODY
}
Head heads[2]                           /* The second is the copy, or the earlier version. */
#define headAt(origin) heads[origin >> 1]
#define exists(origin) ((origin == 0 || (origin == 1 && HAS_ALIAS) || (origin == 2 && EVENT == COPIED && stage == HAPPENED)) && \
  !headAt(origin).isMissing)

#define SAVED    1
#define HAPPENED 2
byte stage

#define IDLE        0
#define ELECTED     1
#define ESTABLISHED 2
typedef Peer {
  byte promised, current, role
  byte length, epochAt[ENTRIES], contentAt[ENTRIES]
  byte known, knownContent              /* The last version that it knows to be committed. */
  byte before, beforeContent, inForce, content  /* Z18: the two versions that decide. They are equal unless one is uncommitted. */
  byte acked[PEERS]                     /* On a leader: 1 + the length of each follower's log, or 0. */
  Vote held, asked, wanted
  bool wasOverwritten                   /* Only U14 knows this: another leader has written the head since this one did. */
}
Peer peers[PEERS]
#define me peers[p]

/* What only the checks know. */
byte committedLength, committedEpochAt[ENTRIES], committedContentAt[ENTRIES], newestEpoch
bool U12 = true, U14 = true
byte i, j, n                            /* 0 between two steps. */

/* ensemble/pair.ts. ONLY_ITS_VERSIONS: a vote ends with its versions. ONLY_PAIRS: the two others of three need no vote. */
#define holdsIn(version, itsContent) (me.held.holder == p && has(itsContent, p) && names(itsContent, me.held.id) && \
  (size(votersOf(itsContent)) == 2 || !KEEPS(ONLY_PAIRS)) && \
  ((me.held.first <= version && version <= me.held.last) || !KEEPS(ONLY_ITS_VERSIONS) || \
    (version + 1 == me.held.first && !KEEPS(BOTH_VERSIONS))))
#define isQuorumIn(set, version, itsContent) \
  (2 * size((set) & votersOf(itsContent)) > size(votersOf(itsContent)) || holdsIn(version, itsContent))
#define isQuorum(set) (has(set, p) && \
  isQuorumIn(set, me.before, me.beforeContent) && isQuorumIn(set, me.inForce, me.content))

#define recency(q) (100 * peers[q].current + (peers[q].length > 0 -> 10 * peers[q].epochAt[peers[q].length - 1] : 0) + peers[q].length)
#define forAll(set, holds) ((!has(set, 0) || holds(0)) && (!has(set, 1) || holds(1)) && (!has(set, 2) || holds(PEERS - 1)))

#define copyVote(to, from) to.holder = from.holder; to.first = from.first; to.last = from.last; to.id = from.id
#define clearVote(v) v.holder = NOBODY; v.first = 0; v.last = 0; v.id = 0
#define copyHead(to, from) to.nonce = from.nonce; copyVote(to.vote, from.vote); \
  to.alias = from.alias; to.aliasVersion = from.aliasVersion; to.epoch = from.epoch; to.writer = from.writer

inline stepDown(q) {
  peers[q].role = IDLE; peers[q].wasOverwritten = false
  for (j : 0 .. PEERS - 1) { peers[q].acked[j] = 0 }
  j = 0
}

/* ensemble/configurations.ts */
inline findConfigurations(q) {
  peers[q].before = peers[q].known; peers[q].beforeContent = peers[q].knownContent
  peers[q].inForce = peers[q].known; peers[q].content = peers[q].knownContent
  n = 0
  for (j : 0 .. peers[q].length - 1) {
    n = n + (peers[q].contentAt[j] != 0)
    if
    :: peers[q].contentAt[j] != 0 && n > peers[q].known ->
      peers[q].before = peers[q].inForce; peers[q].beforeContent = peers[q].content
      peers[q].inForce = n; peers[q].content = peers[q].contentAt[j]
    :: else
    fi
  }
  j = 0; n = 0
}

/* Election and discovery, in one step. */
#define mayElect(q) (recency(q) <= recency(p) && peers[q].promised < EPOCHS)
inline elect(set) {
  isQuorum(set) && has((me.beforeContent | me.content), p) && forAll(set, mayElect) ->
  printf("peer %d is elected by the set %d\n", p, set)
  for (i : 0 .. PEERS - 1) { n = (has(set, i) && peers[i].promised > n -> peers[i].promised : n) }
  for (i : 0 .. PEERS - 1) {
    if
    :: has(set, i) -> stepDown(i); peers[i].promised = n + 1
    :: else
    fi
  }
  me.current = n + 1; me.role = ELECTED
  i = 0; n = 0
}

inline replicate(q) {
  q < PEERS && q != p && me.role != IDLE && peers[q % PEERS].promised <= me.current ->
  printf("peer %d sends its log to peer %d\n", p, q)
  i = q; stepDown(i)
  peers[i].promised = me.current; peers[i].current = me.current; peers[i].length = me.length
  for (j : 0 .. ENTRIES - 1) { peers[i].epochAt[j] = me.epochAt[j]; peers[i].contentAt[j] = me.contentAt[j] }
  me.acked[i] = me.length + 1; findConfigurations(i); i = 0
}

/* U12: a committed entry stays. */
#define hasAcked(q) (q == p || me.acked[q] > 0)
inline commit(set) {
  me.role != IDLE && isQuorum(set) && forAll(set, hasAcked) ->
  n = me.length
  for (i : 0 .. PEERS - 1) { n = (has(set, i) && i != p && me.acked[i] <= n -> me.acked[i] - 1 : n) }
  printf("peer %d commits %d entries with the set %d\n", p, n, set)
  U12 = n >= committedLength || me.current <= newestEpoch
  for (i : 0 .. n - 1) {
    U12 = U12 && (i >= committedLength || (committedEpochAt[i] == me.epochAt[i] && committedContentAt[i] == me.contentAt[i]))
    committedEpochAt[i] = me.epochAt[i] * CHECKS_LOGS; committedContentAt[i] = me.contentAt[i] * CHECKS_LOGS
    j = j + (me.contentAt[i] != 0)
    me.knownContent = (j > me.known -> me.contentAt[i] : me.knownContent); me.known = (j > me.known -> j : me.known)
  }
  assert(U12)
  committedLength = (n > committedLength -> n : committedLength) * CHECKS_LOGS
  newestEpoch = (me.current > newestEpoch -> me.current : newestEpoch) * CHECKS_LOGS
  me.role = ESTABLISHED; findConfigurations(p); i = 0
}

/* U12: a leader that is deposed completes no round, so it confirms neither a session nor a read. An epoch has one leader. */
#define echoes(q) (peers[q].promised == me.current)
#define isRival(q) (q != p && peers[q].role == ESTABLISHED && peers[q].current == me.current)
inline completeRound(set) {
  CHECKS_LOGS && me.role == ESTABLISHED && isQuorum(set) && forAll(set, echoes) ->
  printf("peer %d completes a round with the set %d\n", p, set)
  U12 = me.current >= newestEpoch && !isRival(0) && !isRival(1) && !isRival(PEERS - 1); assert(U12)
}

#define mayPropose (me.role == ESTABLISHED && me.length < ENTRIES)
#define mayReconfigure (mayPropose && me.before == me.inForce)
inline append(entry) {
  me.epochAt[me.length] = me.current; me.contentAt[me.length] = entry; me.length++
  findConfigurations(p)
}

/* A pair keeps the ids of the one before, or gets that of the leader's head. */
inline propose(voters) {
  mayReconfigure ->
  printf("peer %d proposes the voters %d\n", p, voters)
  i = voters | (size(voters) == 2 -> me.content & 120 : 0); append(i); i = 0
}

/* archive/pair/head-identity.ts. ALIAS_BY_WRITE: a pair names a second origin only once a write through it has shown up at the first.
   ALIAS_IN_OWN_HEAD: that is not so for a write that was copied with the head, so the pair must have named the first before. */
#define ownId(origin) idOf(headAt(origin).nonce, origin)
#define trusts(origin, other) (other != origin && (!KEEPS(ALIAS_BY_WRITE) || (headAt(origin).alias == other && \
  ((headAt(origin).aliasVersion == me.known && names(me.knownContent, (ownId(origin)))) || !KEEPS(ALIAS_IN_OWN_HEAD)))))
inline bind(origin, other) {
  mayReconfigure && exists(origin) && (other == origin || trusts(origin, other)) && (PEERS == 2 || size(votersOf(me.content)) == 2) ->
  printf("peer %d proposes a pair with the origins %d and %d\n", p, origin, other)
  i = (PEERS == 2 -> 3 : votersOf(me.content)) | ownId(origin) | idOf(0, other); append(i); i = 0
}

/* VOTE_BY_SWAP: a write of the head makes the swaps in flight fail. */
inline failSwaps() {
  for (i : 0 .. PEERS - 1) {
    if
    :: KEEPS(VOTE_BY_SWAP) -> clearVote(peers[i].asked)
    :: else
    fi
  }
  i = 0
}

inline writeAlias(origin) {
  HAS_ALIAS && exists(origin) && size(votersOf(me.knownContent)) == 2 && !names(me.knownContent, (ownId(origin))) ->
  printf("peer %d writes its origin %d into the head\n", p, origin)
  headAt(origin).alias = origin; headAt(origin).aliasVersion = me.known
}

/* archive/pair/casting-vote.ts. ONE_HOLDER: a version that another peer has got is not free. RECORD_RISES: nor is one before the record,
   because the record of that version is gone. BOTH_VERSIONS: the record has every version in which the vote counts. */
#define firstWanted (KEEPS(BOTH_VERSIONS) -> me.before : me.inForce)
#define isFree(given) (given.holder == NOBODY || given.last < firstWanted || !KEEPS(ONE_HOLDER) || \
  (given.first > me.inForce && !KEEPS(RECORD_RISES)) || (given.holder == p && given.first <= firstWanted && given.last < me.inForce))
inline ask(origin) {
  exists(origin) && isFree(headAt(origin).vote) && (names(me.beforeContent, (ownId(origin))) || names(me.content, (ownId(origin)))) ->
  printf("peer %d asks origin %d for the versions %d to %d\n", p, origin, firstWanted, me.inForce)
  me.asked.holder = p; me.asked.first = firstWanted; me.asked.last = me.inForce; me.asked.id = ownId(origin)
  if
  :: !SWAPS_LAG -> copyVote(headAt(origin).vote, me.asked); copyVote(me.held, me.asked); clearVote(me.asked)
  :: else
  fi
}

/* archive/pair/vote-relay.ts. A peer announces what it wants without reading the head, and a relay acts on that at any later time.
   RELAY_SAME_HEAD: it uses only the head with the wanted id. RELAY_IF_FREE: it keeps the rules of the record. */
inline want() {
  RELAYS && (names(me.beforeContent, (idOf(0, 0))) || names(me.content, (idOf(0, 0)))) ->
  printf("peer %d wants the versions %d to %d\n", p, me.before, me.inForce)
  me.wanted.holder = p; me.wanted.first = me.before; me.wanted.last = me.inForce; me.wanted.id = idOf(0, 0)
}

#define isFreeToRelay(given) (given.holder == NOBODY || given.last < me.wanted.first || !KEEPS(RELAY_IF_FREE) || \
  (given.holder == p && given.first <= me.wanted.first && given.last < me.wanted.last))
inline relay(origin) {
  me.wanted.holder == p && exists(origin) && isFreeToRelay(headAt(origin).vote) &&
    (me.wanted.id == (ownId(origin)) || !KEEPS(RELAY_SAME_HEAD)) ->
  printf("a relay fetches the vote of peer %d from origin %d\n", p, origin)
  copyVote(headAt(origin).vote, me.wanted); copyVote(me.held, me.wanted); clearVote(me.wanted)
}

/* archive/ownership/tenure.ts. RECORD_STAYS: a renewal passes the record on. NEW_NONCE: a new head is not the one that a pair names.
   ONE_LEADER: the head names the leader of its epoch, so two leaders do not take turns for ever (U14). */
inline renew() {
  me.role == ESTABLISHED && (EVENT == SET_BACK || heads[0].isMissing || !KEEPS(RECORD_STAYS)) &&
    (heads[0].epoch < me.current || (heads[0].epoch == me.current && (heads[0].writer == p || !KEEPS(ONE_LEADER)))) ->
  printf("peer %d writes the head\n", p)
  U14 = !me.wasOverwritten; assert(U14)
  if
  :: EVENT == SET_BACK ->
    i = heads[0].writer
    if
    :: i != NOBODY && i != p && peers[i % PEERS].role == ESTABLISHED && peers[i % PEERS].current == heads[0].epoch && stage == HAPPENED ->
      peers[i].wasOverwritten = true
    :: else
    fi
    heads[0].epoch = me.current; heads[0].writer = p
  :: else
  fi
  if
  :: heads[0].isMissing || !KEEPS(RECORD_STAYS) -> clearVote(heads[0].vote)
  :: else
  fi
  heads[0].nonce = heads[0].nonce || (heads[0].isMissing && KEEPS(NEW_NONCE)); heads[0].isMissing = false
  failSwaps()
}

inline learnFrom(q) {
  me.role == IDLE && peers[q % PEERS].known > me.known ->
  i = q % PEERS; me.known = peers[i].known; me.knownContent = peers[i].knownContent
  printf("peer %d learns that version %d is committed\n", p, me.known)
  findConfigurations(p); i = 0
}

#define forSetsOfTwo(step) :: d_step { step(1) } :: d_step { step(2) } :: d_step { step(3) }
#if PEERS == 2
#define forEachSet(step) forSetsOfTwo(step)
#else
#define forEachSet(step) forSetsOfTwo(step) :: d_step { step(4) } :: d_step { step(5) } :: d_step { step(6) } :: d_step { step(7) }
#endif
#define forEachOfThree(step) :: d_step { step(0) } :: d_step { step(1) } :: d_step { step(2) }

proctype peer(byte p) {
  do
  forEachSet(elect)
  forEachSet(commit)
  forEachSet(completeRound)
  forEachSet(propose)
  forEachOfThree(replicate)
  forEachOfThree(learnFrom)
  forEachOfThree(ask)
  forEachOfThree(writeAlias)
  forEachOfThree(relay)
  :: d_step { want() }
  :: d_step { bind(0, 0) } :: d_step { bind(2, 2) } :: d_step { bind(0, 1) } :: d_step { bind(0, 2) } :: d_step { bind(2, 1) }
  :: d_step { mayPropose -> printf("peer %d proposes a write\n", p); append(0) }
  :: d_step { renew() }
  :: d_step { me.asked.holder == p -> printf("the swap of peer %d lands\n", p); copyVote(heads[0].vote, me.asked); clearVote(me.asked); failSwaps() }
  :: d_step { SWAPS_LAG && heads[0].vote.holder == p -> printf("peer %d reads its vote\n", p); copyVote(me.held, heads[0].vote) }
  :: d_step { me.role != IDLE -> printf("peer %d restarts\n", p); stepDown(p) }
  od
}

proctype operator() {
  do
  :: d_step { EVENT == LOST && stage == 0 ->
      printf("the head is deleted\n")
      heads[0].isMissing = true; clearVote(heads[0].vote); stage = HAPPENED }
  :: d_step { (EVENT == COPIED || EVENT == SET_BACK) && stage == 0 ->
      printf("the head is copied\n")
      copyHead(heads[1], heads[0]); stage = (EVENT == COPIED -> HAPPENED : SAVED) }
  :: d_step { stage == SAVED ->
      printf("the head is set back\n")
      copyHead(heads[0], heads[1]); stage = HAPPENED
      clearVote(heads[1].vote); heads[1].epoch = 0; heads[1].writer = NOBODY }
  od
}

init {
  byte p
  atomic {
    for (p : 0 .. PEERS - 1) { me.knownContent = FIRST_VOTERS | idOf(0, 0); findConfigurations(p) }
    for (p : 0 .. PEERS - 1) { run peer(p) }
    run operator()
  }
}
