/*
 * Who owns the bucket: a model for Spin of the head, claims, the hold, the lease and saves, with the bucket as the registry.
 * packages/core/src/formation/archive is the code, docs/internals/PROTOCOL.md has the invariants, and checks.ts the checks.
 *
 * The FIRST ensemble owns the head at the start. Any replica can found a successor, and any leader can win the head back.
 * No step has to happen, so a partition (even a one-way one), an outage or a frozen process is a run that omits some steps.
 *
 * Bounds
 * - FIRST has MEMBERS replicas that can claim. The others are new. Each replica founds at most one ensemble.
 * - Each replica has one swap in flight. One further swap, which its sender has given up, can land at any later time.
 * - Only FIRST has a long session, closes the head, exits, or renews its lease by pings. If a successor did the last, the replicas
 *   of FIRST would be new to it, and could become the second owner that bucketOutage=continue admits.
 * - In the settings with exits, it has two epochs and no long session, and does not close the head.
 * - A database goes back once, to any head of FIRST, or loses it. Until then the replicas have reached each other, so only the owner's
 *   ensemble is left. These settings have no long session, which the earlier head would not know.
 * - It gets another service's dump at any time, even beside a leader that has been replaced. Nobody claims that head.
 * - Data exists only in the setting without clocks, where each ensemble makes one write.
 * - Time has whole ticks. The lease, the margin and a usual session take one each, and a long session two.
 *
 * Worst cases, each of which allows more than the code does
 * - Any member can lead FIRST at any time, as if further voters gave it a quorum. It inherits the whole lease.
 * - A read takes no time, and every replica watches the head without a break. A delayed answer is a delayed next step.
 * - An ensemble confirms its sessions for as long as it serves.
 * - A leader can write a final head at any time, and live on, whatever the other members do.
 * - The hold of an automatic recovery (F14), and the wait before an expired lease is renewed by pings (U7), do not exist.
 *
 * Omitted: Zab, epochs and tokens (B4); changes of the members (U2); a long session that ends; a disowned claim that a
 * power failure brings back; replicas with different settings; clocks that drift or sleep; operators; liveness.
 * pair.pml has Zab with two voters, and a head that is lost, copied or set back.
 */

/* The settings. checks.ts overrides them. */
#ifndef REPLICAS
#define REPLICAS 2
#endif
#ifndef MEMBERS
#define MEMBERS 2
#endif
#ifndef STOPS           /* bucketOutage=stop */
#define STOPS 0
#endif
#ifndef HAS_CLOCKS      /* Without clocks, no claim waits and no lease expires. Only B12 must hold then. */
#define HAS_CLOCKS 1
#endif
#ifndef EXITS           /* The leader can write a final head. */
#define EXITS 0
#endif
#ifndef GOES_BACK       /* The place is a database. */
#define GOES_BACK 0
#endif
#ifndef GETS_DUMP       /* With GOES_BACK: it gets the dump of another service instead. */
#define GETS_DUMP 0
#endif
#ifndef HAS_STANDBY     /* The database shows a commit before its synchronous standby has it. */
#define HAS_STANDBY 0
#endif
#ifndef WITHOUT         /* The rule that is left out. */
#define WITHOUT 0
#endif

/* The rules. Each is explained where KEEPS asks for it. */
mtype = {
  COMPARE_AND_SWAP, ONLY_OWN_HEAD, OWN_BEFORE_SERVING,
  HOLD, ONE_VERSION, WAIT_AFTER_CLOSE, SESSION_IN_HEAD, SESSION_IN_LOG,
  LEASE, LEASE_FROM_SENDING, LEASE_NEEDS_ANSWER, LEASE_COVERS_SESSION, STOP_NEEDS_HEAD,
  EVERY_ECHO, LEASE_FROM_PING, ECHO_NEEDS_LOG, ECHO_ENDS_HOLD, ECHO_ENDS_CLAIM, ECHO_AFTER_DELETION,
  ROUND_ENDS_HOLD, ROUND_ENDS_CLAIM,
  MARKER_BEFORE_CLOSE, WRITE_BEFORE_REOPEN,
  WAIT_AFTER_FINAL, MARKER_BEFORE_FINAL, FINAL_ENDS_LEASE, FINAL_ENDS_ROUNDS, FINAL_FOR_ITS_EPOCH, WRITE_ENDS_FINAL,
  VERSION_HAS_ORIGIN, INHERITED_IS_OPEN, ONLY_ANCESTORS, DUMP_NEEDS_LEASE,
  SAVED_BY_HEAD, SAVED_BY_OWNER, NEWEST_DATA,
  SAVED_BY_ANSWER, CANCEL_IS_NO_ANSWER
}
#define KEEPS(rule) (WITHOUT != rule)

/* Times, in ticks. A lease or a session still holds in its last tick. */
#define LEASE_TIME    (1 * HAS_CLOCKS)      /* leaseMs */
#define MARGIN        (1 * HAS_CLOCKS)      /* claimAfterMs - leaseMs, and sessionMarginMs */
#define USUAL_SESSION (1 * HAS_CLOCKS)      /* usualSessionMs */
#define LONG_SESSION  (2 * HAS_CLOCKS)
#define EXPIRED       (LEASE_TIME + 1)
#define MAX_HOLD      (LEASE_TIME + MARGIN + LONG_SESSION)
#define sessionTime(isLong) (isLong -> LONG_SESSION : USUAL_SESSION)

/* Ensembles. Replica r founds the ensemble r + 1. */
#define FIRST  0
#define FOREIGN 8
#define NOBODY 9
#define hasFounded(r) (ensemble[r] == r + 1)
#define isMember(r)   (ensemble[r] == FIRST)
#define leads(r)      (leader == r || hasFounded(r))
#define claimantOf(r) (leader == r -> FIRST : r + 1)

typedef Head {
  byte owner, claimant
  byte chain                    /* A set of writes: bit e is that of ensemble e. */
  byte finalIn                  /* The epoch of a final head, or 0. */
  bool isClosed, hasLongSession
}

/* A compare-and-swap of the head. */
#define NONE      0
#define IN_FLIGHT 1
#define LANDED    2
typedef Swap {
  byte stage, age
  Head next
}
#define LATE REPLICAS

Head head
Swap swap[REPLICAS + 1]         /* One for each replica, and the late one. */

/* For each replica. */
byte ensemble[REPLICAS]
byte watched[REPLICAS]          /* Its hold: how long it has seen the head unchanged. */
byte stored[REPLICAS]           /* A hold that has ended, but that a power failure would bring back. */
bool hasClaimed[REPLICAS]       /* It takes a claim with its id for its own. */
bool logsLongSession[REPLICAS]
byte joined[REPLICAS] = 1       /* The last epoch of FIRST that it has accepted. */

/* For each ensemble. */
byte leaseAge[REPLICAS + 1] = EXPIRED
byte data[REPLICAS + 1]

/* For FIRST. */
byte leader = 0, epoch = 1
bool isMarkerClosed, hasLongSession, isLongSessionCovered
byte roundAge = EXPIRED         /* Its round of pings. */
byte echoes                     /* A set of replicas. */
bool isRoundLong
bool isMarkerFinal
#define INHERITED   0           /* Where its leader has the lease from. */
#define OWN         1
#define SURRENDERED 2
byte title

/* For a database. */
bool isInherited
byte forgotten = NOBODY         /* The owner when it went back. */
bool replacesDump[REPLICAS]
byte standbyChain               /* What a failover would keep at least. */
byte acknowledged[REPLICAS]     /* The chain of each replica's last write that was answered. */

/* What only the checks know. */
byte headAge
byte sessionLeft[REPLICAS + 1]  /* Above 0 while a session of the ensemble may hold a lock. */
byte saved                      /* The writes that have been confirmed as saved. */
bool B3 = true, B12 = true, U1 = true, U8 = true
byte i, count                   /* 0 between two steps. */

#define has(set, subset) ((set & subset) == subset)
#define MEMBER_SET ((1 << MEMBERS) - 1)

/* archive/ownership/pauses.ts. LEASE: a leader serves only under a lease.
   LEASE_COVERS_SESSION: a long session suspends it, until every claimant is known to wait for that session.
   Under a final marker, an inherited lease does not count. */
#define serves(e) (                                                                 \
  (leaseAge[e] <= LEASE_TIME || (e == FIRST && !KEEPS(LEASE))) &&                   \
  (e != FIRST || (!isMarkerClosed &&                                                \
    (title == INHERITED -> !isMarkerFinal : title == OWN || !KEEPS(FINAL_ENDS_LEASE)) && \
    (!hasLongSession || isLongSessionCovered || !KEEPS(LEASE_COVERS_SESSION)))))

/* archive/ownership/claim.ts. SESSION_IN_HEAD, SESSION_IN_LOG: a claimant waits for the longest session that it can know of.
   HOLD: before that, the lease must be over. WAIT_AFTER_CLOSE: a closed head has no lease, but may still have sessions.
   WAIT_AFTER_FINAL: so has a final one. FINAL_FOR_ITS_EPOCH: a later leader may have renewed the lease by this member's echo. */
#define awaitsLongSession(r) ((head.hasLongSession && KEEPS(SESSION_IN_HEAD)) || \
  (logsLongSession[r] && !head.isClosed && KEEPS(SESSION_IN_LOG)))
#define sessionWait(r) (sessionTime(awaitsLongSession(r)) + MARGIN)
/* INHERITED_IS_OPEN: an inherited head may have been opened since. Only a new replica with bucketOutage=continue waits less. */
#define isClosedNow (head.isClosed && (!isInherited || !KEEPS(INHERITED_IS_OPEN)))
#define holdTime(r) (isClosedNow && head.claimant == NOBODY    \
  -> (KEEPS(WAIT_AFTER_CLOSE) -> sessionWait(r) : 0)           \
  : (head.finalIn > 0 && (joined[r] <= head.finalIn || !KEEPS(FINAL_FOR_ITS_EPOCH)) \
    -> (KEEPS(WAIT_AFTER_FINAL) -> sessionWait(r) : 0)         \
    : (KEEPS(HOLD) -> LEASE_TIME : 0) + sessionWait(r)))

inline copy(to, from) {
  to.owner = from.owner; to.claimant = from.claimant; to.chain = from.chain
  to.isClosed = from.isClosed; to.finalIn = from.finalIn; to.hasLongSession = from.hasLongSession
}

inline clear(s) {
  s.stage = NONE; s.age = 0
  s.next.owner = 0; s.next.claimant = 0; s.next.chain = 0
  s.next.isClosed = false; s.next.finalIn = 0; s.next.hasLongSession = false
}

#define raise(time, limit) time = (time < limit -> time + 1 : time)

/* Runs after each step that can make an ensemble serve. */
inline checkOwners() {
  for (i : 0 .. REPLICAS) {
    if
    :: HAS_CLOCKS && serves(i) -> sessionLeft[i] = sessionTime(i == FIRST && hasLongSession) + 1
    :: else
    fi
    count = count + (sessionLeft[i] > 0)
  }
  /* U8: with bucketOutage=stop, no two owners overlap. U1: nor do they otherwise, if only the owner's members claim. */
  U8 = count <= 1 || !STOPS; assert(U8)
  U1 = count <= 1; assert(U1)
  i = 0; count = 0
}

/* B12: the chain and the owner have every write that was confirmed as saved. So has a standby, which may take over at any time. */
inline checkSaves() {
  B12 = has(head.chain, saved) && has(data[head.owner], saved) && (!HAS_STANDBY || has(standbyChain, saved)); assert(B12)
}

/* The sender stops waiting for its swap, which may have landed, or may still land. */
inline giveUp(r) {
  if
  :: swap[r].stage == IN_FLIGHT -> swap[LATE].stage = IN_FLIGHT; copy(swap[LATE].next, swap[r].next)
  :: else
  fi
  clear(swap[r])
}

inline endRound() { roundAge = EXPIRED; echoes = 0; isRoundLong = false }

inline stepDown(r) {
  giveUp(r); replacesDump[r] = false
  if
  :: leader == r -> leader = NOBODY; endRound()
  :: else
  fi
}

/* archive/ownership/tenure.ts: a renewal, a takeover and the last write all name the sender as the owner, and remove any claim. */
inline sendAsOwner(r, closes) {
  swap[r].stage = IN_FLIGHT
  swap[r].next.owner = ensemble[r]; swap[r].next.claimant = NOBODY; swap[r].next.chain = data[ensemble[r]]
  swap[r].next.isClosed = closes; swap[r].next.hasLongSession = isMember(r) && hasLongSession
  /* WRITE_ENDS_FINAL: the mark belongs to one version. */
  swap[r].next.finalIn = (KEEPS(WRITE_ENDS_FINAL) -> 0 : head.finalIn)
}

/* archive/ownership/lease.ts */
inline renewLease(e, since, coversLongSession) {
  if
  :: since <= leaseAge[e] && since < EXPIRED ->
    leaseAge[e] = since
    isLongSessionCovered = (e == FIRST -> coversLongSession : isLongSessionCovered)
  :: else
  fi
}

proctype replica(byte r) {
#define own ensemble[r]
#define isFree (swap[r].stage == NONE)
#define holdsClaim (head.claimant == claimantOf(r) && (hasClaimed[r] || leads(r)))
  do
  /* Claims. A claimant judges only the content of the head, so it needs no answer, and no second hold for its own claim. */
  :: d_step { isFree && head.owner != FOREIGN && !(leads(r) && head.owner == own) && (holdsClaim || watched[r] >= holdTime(r)) ->
      printf("replica %d sends a claim for ensemble %d\n", r, claimantOf(r))
      swap[r].stage = IN_FLIGHT; copy(swap[r].next, head); swap[r].next.claimant = claimantOf(r); swap[r].next.finalIn = 0
      hasClaimed[r] = hasClaimed[r] || !leads(r) }
  /* A member continues with its log, unless the chain is newer.
     OWN_BEFORE_SERVING: a claim gives no lease, because the owner can still remove it. */
  :: d_step { !leads(r) && holdsClaim ->
      printf("replica %d founds ensemble %d\n", r, r + 1)
      data[r + 1] = (isMember(r) && has(data[FIRST], head.chain) -> data[FIRST] : head.chain)
      giveUp(r); ensemble[r] = r + 1
      hasClaimed[r] = false; logsLongSession[r] = false; joined[r] = 1
      leaseAge[r + 1] = (KEEPS(OWN_BEFORE_SERVING) -> EXPIRED : 0); checkOwners() }

  /* The owner's writes. ONLY_OWN_HEAD: a leader needs its ensemble in the head, as the owner or as the claimant.
     NEWEST_DATA: it never replaces a chain by data that lacks one of its writes.
     ONLY_ANCESTORS: an owner that the database has forgotten takes the head back, but not from a later one. */
  :: d_step { isFree && leads(r) && (head.owner == own || head.claimant == own || !KEEPS(ONLY_OWN_HEAD) ||
        (forgotten == own && (head.owner == FIRST || !KEEPS(ONLY_ANCESTORS))) || (head.owner == FOREIGN && replacesDump[r])) &&
      (has(data[own], head.chain) || !KEEPS(NEWEST_DATA)) ->
      printf("replica %d sends an open head of ensemble %d\n", r, own)
      sendAsOwner(r, false) }
  /* archive/ownership/overwrite.ts. DUMP_NEEDS_LEASE: a leader that was not serving may have a successor. The wait for the dump's own
     owner is left out, because two services share no lock. */
  :: d_step { leads(r) && head.owner == FOREIGN && !replacesDump[r] && (serves(own) || !KEEPS(DUMP_NEEDS_LEASE)) ->
      printf("replica %d finds the dump of another service\n", r)
      replacesDump[r] = true }
  /* LEASE_FROM_SENDING: the hold can begin as soon as the swap lands, however late its answer is.
     The marker opens only after such an answer: see WRITE_BEFORE_REOPEN. */
  :: d_step { swap[r].stage == LANDED ->
      printf("replica %d gets the answer\n", r)
      swap[r].age = (KEEPS(LEASE_FROM_SENDING) -> swap[r].age : 0)
      renewLease(own, swap[r].age, swap[r].next.hasLongSession)
      isMarkerClosed = isMarkerClosed && !isMember(r); isMarkerFinal = isMarkerFinal && !isMember(r)
      title = (EXITS && isMember(r) -> OWN : title)
      acknowledged[r] = swap[r].next.chain; standbyChain = standbyChain | swap[r].next.chain
      clear(swap[r]); checkOwners() }
  /* CANCEL_IS_NO_ANSWER: a commit whose wait for the standby is cancelled reports success, with a warning. */
  :: d_step { HAS_STANDBY && swap[r].stage == LANDED ->
      printf("the commit of replica %d stops waiting for the standby\n", r)
      acknowledged[r] = (KEEPS(CANCEL_IS_NO_ANSWER) -> acknowledged[r] : swap[r].next.chain)
      clear(swap[r]) }
  /* LEASE_NEEDS_ANSWER: a request that has failed renews nothing. */
  :: d_step { !isFree ->
      printf("replica %d gives up its request\n", r)
      if
      :: !KEEPS(LEASE_NEEDS_ANSWER) && swap[r].next.claimant == NOBODY -> renewLease(own, swap[r].age, false)
      :: else
      fi
      giveUp(r); checkOwners() }

  /* Closing. MARKER_BEFORE_CLOSE: the ensemble stops serving first. */
  :: d_step { !EXITS && leader == r && !isMarkerClosed -> printf("replica %d closes the marker\n", r); isMarkerClosed = true }
  :: d_step { isFree && leader == r && head.owner == FIRST && (isMarkerClosed || !KEEPS(MARKER_BEFORE_CLOSE)) ->
      printf("replica %d sends a closed head\n", r)
      sendAsOwner(r, true) }
  /* WRITE_BEFORE_REOPEN: reading an open head is not enough, because a closed one can still land. */
  :: d_step { !KEEPS(WRITE_BEFORE_REOPEN) && leader == r && head.owner == FIRST && !head.isClosed ->
      printf("replica %d reads an open head, and opens the marker\n", r)
      isMarkerClosed = false; checkOwners() }

  /* Exiting. MARKER_BEFORE_FINAL: any member may have a copy of the lease, so the log must tell later leaders to ignore that.
     FINAL_ENDS_LEASE: the leader surrenders its own when it sends the head. */
  :: d_step { EXITS && leader == r && !isMarkerFinal ->
      printf("replica %d makes the marker final\n", r)
      isMarkerFinal = true }
  :: d_step { EXITS && isFree && leader == r && head.owner == FIRST && (isMarkerFinal || !KEEPS(MARKER_BEFORE_FINAL)) ->
      printf("replica %d sends a final head\n", r)
      sendAsOwner(r, false); swap[r].next.finalIn = epoch
      title = SURRENDERED; endRound() }

  /* Rounds of pings. STOP_NEEDS_HEAD: with bucketOutage=stop they renew nothing. FINAL_ENDS_ROUNDS: nor do they after a surrender. */
  :: d_step { HAS_CLOCKS && leader == r && (!STOPS || !KEEPS(STOP_NEEDS_HEAD)) && (title != SURRENDERED || !KEEPS(FINAL_ENDS_ROUNDS)) ->
      printf("replica %d begins a round\n", r)
      roundAge = 0; echoes = 1 << r; isRoundLong = hasLongSession }
  /* An echo promises that the member claims only after a whole new hold. So its hold ends (ECHO_ENDS_HOLD), also on its disk
     (ECHO_AFTER_DELETION), and it disowns its claim (ECHO_ENDS_CLAIM). ECHO_NEEDS_LOG: it must know of a long session. */
  :: d_step { isMember(r) && echoes != 0 && !has(echoes, (1 << r)) &&
      (logsLongSession[r] || !isRoundLong || !KEEPS(ECHO_NEEDS_LOG)) ->
      printf("replica %d echoes the ping\n", r)
      echoes = echoes | (1 << r); giveUp(r); joined[r] = epoch
      stored[r] = (KEEPS(ECHO_AFTER_DELETION) -> 0 : watched[r])
      watched[r] = (KEEPS(ECHO_ENDS_HOLD) -> 0 : watched[r])
      hasClaimed[r] = hasClaimed[r] && !KEEPS(ECHO_ENDS_CLAIM) }
  /* EVERY_ECHO: a quorum is not enough. LEASE_FROM_PING: an echo may have waited long.
     ROUND_ENDS_HOLD, ROUND_ENDS_CLAIM: the leader is a member too, and makes the same promise. */
  :: d_step { leader == r && echoes != 0 && (echoes == MEMBER_SET || !KEEPS(EVERY_ECHO)) ->
      printf("replica %d completes the round\n", r)
      stored[r] = (KEEPS(ECHO_AFTER_DELETION) -> 0 : watched[r])
      watched[r] = (KEEPS(ROUND_ENDS_HOLD) -> 0 : watched[r])
      hasClaimed[r] = hasClaimed[r] && !KEEPS(ROUND_ENDS_CLAIM)
      roundAge = (KEEPS(LEASE_FROM_PING) -> roundAge : 0)
      renewLease(FIRST, roundAge, isRoundLong)
      title = (EXITS && roundAge < EXPIRED -> OWN : title)
      endRound(); checkOwners() }

  /* Sessions. */
  :: d_step { HAS_CLOCKS && !EXITS && !GOES_BACK && leader == r && serves(FIRST) && !hasLongSession ->
      printf("replica %d begins a long session\n", r)
      hasLongSession = true; logsLongSession[r] = true; checkOwners() }
  :: d_step { isMember(r) && hasLongSession && !logsLongSession[r] ->
      printf("replica %d logs the long session\n", r)
      logsLongSession[r] = true }

  /* Saves: archive/saving/saves.ts. The code compares zxids, and those of a successor are higher, as the sets are as numbers.
     SAVED_BY_HEAD: an upload is not enough. SAVED_BY_OWNER: nor is the head of another ensemble.
     SAVED_BY_ANSWER: nor is a head that a database merely shows. */
  :: d_step { !HAS_CLOCKS && leads(r) && serves(own) && !has(data[own], (1 << own)) ->
      printf("ensemble %d writes\n", own)
      data[own] = data[own] | (1 << own) }
  :: d_step { leads(r) && !has(saved, data[own]) &&
      (!HAS_STANDBY || has(acknowledged[r], data[own]) || !KEEPS(SAVED_BY_ANSWER)) &&
      (head.chain >= data[own] || !KEEPS(SAVED_BY_HEAD)) && (head.owner == own || !KEEPS(SAVED_BY_OWNER)) ->
      printf("replica %d confirms the writes of ensemble %d as saved\n", r, own)
      saved = saved | data[own]; checkSaves() }

  /* Elections and crashes. */
  :: d_step { isMember(r) && leader == NOBODY && logsLongSession[r] == hasLongSession && epoch < 2 &&
      (forgotten == NOBODY || forgotten == FIRST) ->
      printf("replica %d is elected\n", r)
      giveUp(r); leader = r
      title = INHERITED; epoch = epoch + EXITS; joined[r] = epoch; checkOwners() }
  :: d_step { leader == r -> printf("replica %d loses its quorum\n", r); stepDown(r) }
  :: d_step { true ->
      printf("replica %d crashes, and restarts\n", r)
      stepDown(r); watched[r] = (stored[r] > watched[r] -> stored[r] : watched[r]) }
  od
}

/* Lets the swap s take effect. */
proctype bucket(byte s) {
  do
  :: d_step { swap[s].stage == IN_FLIGHT ->
      printf("a swap lands: owner %d, claimant %d, closed %d, final %d\n",
        swap[s].next.owner, swap[s].next.claimant, swap[s].next.isClosed, swap[s].next.finalIn)
      /* B3: a new claim needs a head that is closed, is final or has outlasted the lease, and whose sessions have expired. */
      B3 = !HAS_CLOCKS || swap[s].next.claimant == NOBODY || swap[s].next.claimant == head.claimant ||
        headAge > (head.isClosed || head.finalIn > 0 -> 0 : LEASE_TIME) + (head.isClosed -> sessionTime(head.hasLongSession) : USUAL_SESSION)
      assert(B3)
      copy(head, swap[s].next); headAge = 0; isInherited = false
      /* Only the answer to an open head of the owner has an effect. */
      if
      :: s != LATE && head.claimant == NOBODY && !head.isClosed && (head.finalIn == 0 || !KEEPS(WRITE_ENDS_FINAL)) ->
        swap[s].stage = LANDED; swap[s].next.chain = (HAS_STANDBY -> head.chain : 0)
      :: else -> clear(swap[s])
      fi
      /* COMPARE_AND_SWAP: all other swaps have the former version, and fail. */
      for (i : 0 .. REPLICAS) {
        if
        :: swap[i].stage == IN_FLIGHT && KEEPS(COMPARE_AND_SWAP) -> clear(swap[i])
        :: else
        fi
      }
      /* ONE_VERSION: a hold counts only the time of one version. A claim that was replaced never returns. */
      for (i : 0 .. REPLICAS - 1) {
        watched[i] = (KEEPS(ONE_VERSION) -> 0 : watched[i]); stored[i] = 0
        hasClaimed[i] = hasClaimed[i] && head.claimant == i + 1
      }
      i = 0; checkSaves() }
  od
}

/* A missing head is like a closed one. VERSION_HAS_ORIGIN: every version is new, so no swap in flight lands, and no hold continues. */
inline goBack(to, closed) {
  printf("the database goes back: owner %d, closed %d\n", to, closed)
  forgotten = (to == FIRST -> head.owner : NOBODY); isInherited = true; headAge = 0
  head.owner = to; head.claimant = NOBODY; head.isClosed = closed
  for (i : 0 .. REPLICAS) {
    if
    :: swap[i].stage == IN_FLIGHT -> clear(swap[i])
    :: else
    fi
  }
  for (i : 0 .. REPLICAS - 1) { watched[i] = (KEEPS(VERSION_HAS_ORIGIN) -> 0 : MAX_HOLD); stored[i] = 0; hasClaimed[i] = false }
  i = 0
}

#define isOwnerOrNew(r) (r >= REPLICAS || !leads(r) || ensemble[r] == head.owner)
#define mayGoBack (!GETS_DUMP && forgotten == NOBODY && isOwnerOrNew(0) && isOwnerOrNew(1) && isOwnerOrNew(2))

proctype database() {
end:
  if
  :: d_step { mayGoBack -> goBack(FIRST, false) }
  :: d_step { mayGoBack -> goBack(FIRST, true) }
  :: d_step { GETS_DUMP -> goBack(FOREIGN, false) }
  fi
}

proctype clock() {
  do
  :: d_step { HAS_CLOCKS ->
      printf("a tick\n")
      raise(headAge, MAX_HOLD); raise(roundAge, EXPIRED)
      for (i : 0 .. REPLICAS - 1) {
        raise(watched[i], MAX_HOLD)
        raise(swap[i].age, (swap[i].stage != NONE && swap[i].next.claimant == NOBODY && !swap[i].next.isClosed && swap[i].next.finalIn == 0 -> EXPIRED : 0))
      }
      for (i : 0 .. REPLICAS) { raise(leaseAge[i], EXPIRED); sessionLeft[i] = sessionLeft[i] - (sessionLeft[i] > 0) }
      checkOwners() }
  od
}

init {
  byte r
  atomic {
    head.owner = FIRST; head.claimant = NOBODY; leaseAge[FIRST] = 0
    for (r : 0 .. REPLICAS - 1) { ensemble[r] = (r < MEMBERS -> FIRST : NOBODY); run replica(r) }
    for (r : 0 .. REPLICAS) { run bucket(r) }
    run clock()
    if
    :: GOES_BACK -> run database()
    :: else
    fi
  }
}
