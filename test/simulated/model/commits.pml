/*
 * A commit waits for the shared storage: a model for Spin of appends, the tail, and changes of the leader and of the owner.
 * packages/core/src/formation/archive is the code, docs/internals/PROTOCOL.md has invariant B12, and checks.ts the checks.
 *
 * There are no clocks: no claim waits, and no lease expires. No step has to happen, so a crash, a partition or an outage is a run
 * that omits some steps. A request that is slow, or whose sender has died, is a step that comes late.
 *
 * Leader 0 owns the head at the start. Each other one is elected in an ensemble that exists, or founds a successor. Leader l has
 * the epoch l, and an ensemble has the number of its founder. Pages are numbered in the order of their zxids, and a log is named
 * by its last page. A run is the pair of the page that it follows and its last page, as in its key.
 *
 * Bounds: LEADERS leaders. The first proposes two pages, and each other one page. Each has at most one PUT in flight that it has given up.
 *
 * Worst cases, each of which allows more than the code does
 * - A leader proposes at any time, so its page may also be one with a configuration or the marker.
 * - A leader that is deposed or displaced continues until it reads the head.
 * - A successor continues with the chain, or with any log that has it.
 *
 * Omitted: how Zab keeps what a quorum has, which pair.pml has; a storage that loses data, which ownership.pml has; two copies of
 * a directory that run at once; snapshots and new chains; moves; liveness.
 */

/* The settings. checks.ts overrides them. */
#define BUCKET   0
#define DATABASE 1
#define STANDBY  2      /* The database shows a commit before its synchronous standby has it. */
#ifndef PLACE
#define PLACE BUCKET
#endif
#ifndef LEADERS
#define LEADERS 3
#endif
#ifndef HAS_COPIES      /* An ensemble can restart from older copies of its directories. */
#define HAS_COPIES 0
#endif
#ifndef CLOSES          /* A leader can close the head. */
#define CLOSES 0
#endif
#ifndef WITHOUT         /* The rule that is left out. */
#define WITHOUT 0
#endif

/* The rules. Each is explained where KEEPS asks for it. */
mtype = {
  SAVE_BEFORE_COMMIT, QUORUM_FIRST, OWN_VERSION, NOT_WHEN_CLOSED, ATOMIC_APPEND, GET_AFTER_PUT,
  SAVED_BY_ANSWER, CANCEL_IS_NO_ANSWER,
  TAIL_IS_DATA, TAIL_FROM_END, NEWEST_RUN,
  COMPARE_AND_SWAP, LIST_AFTER_CLAIM, NEWEST_DATA, OLDER_COPY_YIELDS, BY_PAGE, EPOCH_RISES,
  HISTORY_FIRST, END_AFTER_HISTORY, HISTORY_IN_HEAD, DISPLACED_ENDS_SESSIONS
}
#define KEEPS(rule) (WITHOUT != rule)

#define NOBODY 9
#define PAGES (LEADERS + 1)
#define bit(n) (1 << (n))

byte pagesUpTo[PAGES + 1] = 1           /* For each page, the set of the pages of its log. Page 0 is the empty log. */
#define exists(page) ((pagesUpTo[page] & bit(page)) != 0)
#define has(log, page) ((pagesUpTo[log] & bit(page)) != 0)

/* The storage. */
byte owner, writer, claimant = NOBODY, end
bool isClosed
byte runsTo[PAGES + 1]                  /* For each last page, the set of the pages that its runs follow. */
byte tail                               /* What a listing finds now. */
byte standbyTail                        /* What a failover would keep at least. */

#define NO_VERSION  0
#define READ        1
#define WRITTEN     2                   /* Its own write, which was acknowledged. */
typedef Leader {
  byte ensemble = NOBODY
  byte log, history
  bool hasQuorum, isEstablished, hasEnded
  byte agreed                           /* With hasQuorum: how far a quorum has its log in this epoch. */
  byte version                          /* Where it has its version of the head from. */
  bool isCurrent                        /* Only the storage knows whether the head still has that version. */
  byte listed, saved, put
  byte lateAfter, lateLast              /* The PUT that it has given up. */
}
Leader leaders[LEADERS]
#define me leaders[l]
#define leads (me.ensemble != NOBODY)
byte newest[LEADERS]                    /* For each ensemble, its last leader. The others get no further acknowledgements. */
byte kept[LEADERS]                      /* For each ensemble, the log that any later leader has. */

/* What only the checks know. */
byte seen = 1                           /* The set of the pages that a client was answered for, has read, or was notified of. */
bool B12 = true
byte i, reached                         /* 0 between two steps. */

/* TAIL_FROM_END: a run counts only if it begins at the head's end or later, because one that was given up may fork off before that.
   NEWEST_RUN: where runs fork, the highest zxid wins. A closed head has no tail. */
inline findTail() {
  tail = (KEEPS(TAIL_FROM_END) || isClosed -> end : 0)
  for (i : 1 .. PAGES) {
    if
    :: !isClosed && (runsTo[i] >> (KEEPS(TAIL_FROM_END) -> end : 0)) != 0 && (has(i, tail) || KEEPS(NEWEST_RUN)) -> tail = i
    :: else
    fi
  }
  i = 0
}

/* B12: the chain with its tail has whatever was seen. So has the owner, and a standby, which may take over at any time. */
#define hasAllSeen(log) ((pagesUpTo[log] & seen) == seen)
inline check() {
  B12 = hasAllSeen(tail) && hasAllSeen(leaders[writer].log) && (PLACE != STANDBY || hasAllSeen(standbyTail)); assert(B12)
}

#define store(after, last) runsTo[last] = runsTo[last] | bit(after); findTail(); check()
inline acknowledge() { standbyTail = (PLACE == STANDBY -> tail : 0) }

/* COMPARE_AND_SWAP: a write of the head needs its current version, and makes a new one. */
#define maySwap (me.version != NO_VERSION && (me.isCurrent || !KEEPS(COMPARE_AND_SWAP)))
inline forgetHead(n) { leaders[n].version = NO_VERSION; leaders[n].isCurrent = false; leaders[n].listed = 0; leaders[n].put = 0 }
inline swap() {
  for (i : 0 .. LEADERS - 1) {
    /* A former version is of no use, and forgetting it saves states. A PUT at that version is one that was given up. */
    if
    :: KEEPS(COMPARE_AND_SWAP) && KEEPS(ATOMIC_APPEND) && KEEPS(GET_AFTER_PUT) && KEEPS(LIST_AFTER_CLAIM) -> forgetHead(i)
    :: else -> leaders[i].isCurrent = false
    fi
  }
  findTail(); check()
}

inline begin(itsEnsemble, itsLog) {
  me.ensemble = itsEnsemble; me.log = itsLog; me.history = itsLog; newest[me.ensemble] = l
}

/* The leader of an older copy may lack pages that a quorum had. */
inline elect(e, page) {
  e < l && page <= l + 1 && !leads && leaders[e % LEADERS].ensemble == e && newest[e % LEADERS] < l && exists(page % (PAGES + 1)) &&
    has(leaders[newest[e % LEADERS]].log, page) && (has(page % (PAGES + 1), kept[e % LEADERS]) || HAS_COPIES) ->
  printf("leader %d is elected in ensemble %d, with the log %d\n", l, e, page)
  i = e; reached = page
  if
  :: !has(reached, kept[i]) ->
    printf("that is an older copy\n")
    kept[i] = reached
    for (i : 0 .. l - 1) { leaders[i].hasEnded = leaders[i].hasEnded || leaders[i].ensemble == e }
  :: else
  fi
  begin(e, reached); forgetHead(l); i = 0; reached = 0
}

/* BY_PAGE: a log with a higher zxid can still lack a page of the tail. */
#define hasListed(log) (KEEPS(BY_PAGE) -> has(log, me.listed) : log >= me.listed)

inline found(page) {
  page <= l + 1 && !leads && claimant == l && me.version != NO_VERSION && me.isCurrent &&
    exists(page % (PAGES + 1)) && hasListed(page % (PAGES + 1)) ->
  printf("leader %d founds an ensemble with the log %d\n", l, page)
  begin(l, page)
}

/* NEWEST_DATA: a claimant never replaces a chain by data that lacks one of its pages. OLDER_COPY_YIELDS: nor does a leader of the owner.
   EPOCH_RISES: the pages of this leader must win over every run that is still in flight. */
#define isOwnHead (writer == l)
#define mayWrite (leads && maySwap && ((isOwnHead && hasListed(me.log)) || (!isOwnHead && (writer < l || !KEEPS(EPOCH_RISES)) && (                  \
  (owner == me.ensemble && (hasListed(me.log) || !KEEPS(OLDER_COPY_YIELDS))) ||                                 \
  (owner != me.ensemble && claimant == me.ensemble && (hasListed(me.log) || !KEEPS(NEWEST_DATA)))))))

/* Runs after each step that lets a leader commit, which it does at once.
   HISTORY_FIRST: the former leader may not have saved all that a quorum has. HISTORY_IN_HEAD: on a bucket, a late run of an epoch in
   between would win over that history, unless the head names the history, or a page of this epoch is saved. That takes a new
   ensemble, and the code saves such a page for each session that it opens or resumes.
   SAVE_BEFORE_COMMIT: a quorum alone can be lost, or replaced. */
#define hasSavedHistory has(me.saved, me.history)
#define isHistorySafe (hasSavedHistory && (PLACE != BUCKET || has(end, me.history) || me.saved > me.history || !KEEPS(HISTORY_IN_HEAD)))
#define committable (KEEPS(SAVE_BEFORE_COMMIT) -> me.saved : me.agreed)
inline commit() {
  if
  :: !me.isEstablished && me.hasQuorum && me.version == WRITTEN && (isHistorySafe || !KEEPS(HISTORY_FIRST)) ->
    printf("leader %d is established\n", l)
    me.isEstablished = true; seen = seen | (me.hasEnded -> 0 : pagesUpTo[me.history]); me.history = 0
  :: else
  fi
  if
  :: me.isEstablished && !me.hasEnded && (seen & bit(committable)) == 0 ->
    printf("leader %d commits up to page %d\n", l, committable)
    seen = seen | pagesUpTo[committable]
  :: else
  fi
  check()
}

/* END_AFTER_HISTORY: a new leader names the tail that it has listed only after a claim, or if that reaches the end of its log. The former
   leader may have appended since the listing, with a run that begins before the listed end. */
inline writeHead(namesSaved, closes, isAnswered) {
  mayWrite && (!namesSaved || (isOwnHead && (hasSavedHistory || !KEEPS(END_AFTER_HISTORY)))) &&
    (!closes || (CLOSES && namesSaved && me.isEstablished && me.saved == me.log)) ->
  me.saved = (isOwnHead && claimant == NOBODY -> me.saved : me.listed)
  end = (namesSaved || claimant != NOBODY || (!isOwnHead && me.listed == me.log) -> me.saved : end)
  printf("leader %d writes the head: end %d, closed %d, answered %d\n", l, end, closes, isAnswered)
  owner = me.ensemble; writer = l; claimant = NOBODY; isClosed = closes
  swap(); forgetHead(l)
  if
  :: isAnswered -> me.version = (closes && KEEPS(NOT_WHEN_CLOSED) -> READ : WRITTEN); me.isCurrent = true; acknowledge(); commit()
  :: else
  fi
}

/* OWN_VERSION: a head that it has merely read may have a claim, whose claimant has listed the tail. NOT_WHEN_CLOSED: nobody lists the tail
   of a closed head. QUORUM_FIRST: the next leader has listed the tail before it wrote the head, so it must have any later run in its log. */
#define appendable (KEEPS(QUORUM_FIRST) -> me.agreed : me.log)
#define mayAppend (me.version == WRITTEN && me.put == 0 && appendable > me.saved)

#define forEachPage(step) :: d_step { step(0) } :: d_step { step(1) } :: d_step { step(2) } :: d_step { step(3) } :: d_step { step(4) }
#define electIn0(page) elect(0, page)
#define electIn1(page) elect(1, page)
#define electIn2(page) elect(2, page)
#define forBothAnswers(namesSaved, closes) :: d_step { writeHead(namesSaved, closes, true) } :: d_step { writeHead(namesSaved, closes, false) }

proctype leader(byte l) {
  do
  forEachPage(electIn0)
  forEachPage(electIn1)
  forEachPage(electIn2)
  forEachPage(found)
  :: d_step { leads && newest[me.ensemble] == l && me.log < l + 2 && (me.hasQuorum || !KEEPS(BY_PAGE)) ->
      i = (l == 0 -> me.log + 1 : l + 2); pagesUpTo[i] = pagesUpTo[me.log] | bit(i); me.log = i; i = 0
      printf("leader %d proposes page %d\n", l, me.log) }
  :: d_step { leads && newest[me.ensemble] == l && (!me.hasQuorum || me.agreed < me.log) ->
      me.agreed = (me.hasQuorum -> (l == 0 -> me.agreed + 1 : me.log) : me.history); me.hasQuorum = true; kept[me.ensemble] = me.agreed
      printf("a quorum has the log %d of leader %d\n", me.agreed, l)
      if :: me.version == WRITTEN -> commit() :: else fi }

  /* TAIL_IS_DATA: the head does not name the last runs. */
  :: d_step { !me.hasEnded && (leads || claimant == l) && (writer <= l || !KEEPS(EPOCH_RISES)) && !(me.isCurrent && me.version == WRITTEN) ->
      me.listed = (isOwnHead && claimant == NOBODY -> 0 : (KEEPS(TAIL_IS_DATA) -> tail : end)); me.isCurrent = true; me.put = 0
      me.version = (isOwnHead && !isClosed && !KEEPS(OWN_VERSION) -> WRITTEN : READ)
      printf("leader %d reads the head, and lists the tail %d\n", l, tail) }
  /* LIST_AFTER_CLAIM: the owner appends until the claim has landed. */
#define asClaimant (leads -> me.ensemble : l)
  :: d_step { !me.hasEnded && (writer < l || !KEEPS(EPOCH_RISES)) && owner != asClaimant && claimant != asClaimant &&
      (me.isCurrent || KEEPS(LIST_AFTER_CLAIM)) ->
      printf("leader %d claims the head\n", l)
      claimant = asClaimant; swap()
      if :: KEEPS(LIST_AFTER_CLAIM) -> forgetHead(l) :: else -> me.isCurrent = true fi }
  :: d_step { !KEEPS(LIST_AFTER_CLAIM) && !leads ->
      printf("leader %d reads the head, and lists the tail %d\n", l, tail)
      me.listed = tail; me.isCurrent = true; me.version = READ }
  forBothAnswers(false, false)
  forBothAnswers(true, false)
  forBothAnswers(true, true)

  /* ATOMIC_APPEND: the statement holds the head at its version. */
#define mayInsert (PLACE != BUCKET && mayAppend && (me.isCurrent || !KEEPS(ATOMIC_APPEND)))
  :: d_step { mayInsert ->
      printf("leader %d appends the run from %d to %d\n", l, me.saved, appendable)
      store(me.saved, appendable); acknowledge(); me.saved = appendable; commit() }
  :: d_step { mayInsert ->
      printf("leader %d appends the run from %d to %d, and gets no answer\n", l, me.saved, appendable)
      store(me.saved, appendable) }
  /* CANCEL_IS_NO_ANSWER: a commit whose wait for the standby is cancelled reports success, with a warning. */
  :: d_step { mayInsert && !KEEPS(CANCEL_IS_NO_ANSWER) ->
      printf("leader %d appends the run from %d to %d, which stops waiting for the standby\n", l, me.saved, appendable)
      store(me.saved, appendable); me.saved = appendable; commit() }
  /* SAVED_BY_ANSWER: a run that a database merely shows may be lost. */
  :: d_step { !KEEPS(SAVED_BY_ANSWER) && me.isCurrent && isOwnHead && tail > me.saved && has(me.agreed, tail) ->
      printf("leader %d finds its run to %d in a listing\n", l, tail)
      me.saved = tail; commit() }

  /* GET_AFTER_PUT: if the head is unchanged afterwards, every later claimant lists the run. */
  :: d_step { PLACE == BUCKET && mayAppend ->
      printf("leader %d puts the run from %d to %d\n", l, me.saved, appendable)
      store(me.saved, appendable); me.put = appendable }
  :: d_step { me.put > 0 && (me.isCurrent || !KEEPS(GET_AFTER_PUT)) ->
      printf("leader %d confirms its run\n", l)
      me.saved = me.put; me.put = 0; commit() }
  :: d_step { PLACE == BUCKET && mayAppend && me.lateLast == 0 ->
      printf("leader %d gives up the PUT of the run from %d to %d\n", l, me.saved, appendable)
      me.lateAfter = me.saved; me.lateLast = appendable }
  :: d_step { me.lateLast > 0 ->
      printf("the run from %d to %d lands\n", me.lateAfter, me.lateLast)
      store(me.lateAfter, me.lateLast); me.lateAfter = 0; me.lateLast = 0 }

  /* DISPLACED_ENDS_SESSIONS: it can save nothing, so no session may be left that would see its history. */
  :: d_step { !KEEPS(DISPLACED_ENDS_SESSIONS) && me.hasQuorum && owner != me.ensemble && claimant != me.ensemble ->
      printf("leader %d is displaced, and applies its history\n", l)
      seen = seen | pagesUpTo[me.history]; check() }
  od
}

init {
  byte l
  atomic {
    me.ensemble = 0; me.hasQuorum = true; me.isEstablished = true; me.version = WRITTEN; me.isCurrent = true
    for (l : 0 .. LEADERS - 1) { run leader(l) }
  }
}
