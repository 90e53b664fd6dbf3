/*
 * The lock table: a model for Spin of one lock, two sessions that each take it once, and three peers. packages/core/src/locks is the
 * code, docs/internals/PROTOCOL.md has the rules L1 to L10, and checks.ts the checks.
 *
 * The log is one shared memory that only the latest leader writes. A deposed leader goes on with its table until a later one
 * makes it follow. Time passes in ticks: one tick ends every lease on the table, and every wait for claims.
 *
 * Bounds: ELECTIONS changes of leader, RESTARTS restarts, and at most one revocation, takeover and change of the voters.
 *
 * Worst cases, each of which allows more than the code does
 * - A grant and a write take any time. A session never expires, so a silent one can always return.
 * - An owner writes whatever its signal says. A holder is logged at any time, or never.
 *
 * Omitted: the rules that keep a log, which pair.pml has; who owns the shared storage, which ownership.pml has; readers; the order
 * of waiters; liveness.
 */

/* The settings. checks.ts overrides them. */
#ifndef FIRST_VOTERS    /* A set of peers. */
#define FIRST_VOTERS 7
#endif
#ifndef NEXT_VOTERS     /* If they differ, a leader may make these the voters. */
#define NEXT_VOTERS FIRST_VOTERS
#endif
#ifndef ELECTIONS
#define ELECTIONS 1
#endif
#ifndef RESTARTS
#define RESTARTS 0
#endif
#ifndef HAS_VOTE        /* The voters are a pair, and peer 0 may get its casting vote. */
#define HAS_VOTE 0
#endif
#ifndef HAS_TAKEOVER    /* One peer may begin a new ensemble from the shared storage, once the lease of the old one has ended. */
#define HAS_TAKEOVER 0
#endif
#ifndef REVOKES         /* The lock may be taken from session 1 by force. */
#define REVOKES 0
#endif
#ifndef WRITES          /* Session 1 writes under its lock. */
#define WRITES 0
#endif
#ifndef HAS_OLD_CLIENT  /* The service has not switched yet, and a client takes the lock once, as a znode. */
#define HAS_OLD_CLIENT 0
#endif
#ifndef WITHOUT         /* The rule that is left out. */
#define WITHOUT 0
#endif

/* The rules. Each is explained where KEEPS asks for it. */
mtype = {
  QUORUM_HAS_IT, NO_CASTING_VOTE, STORAGE_LEASE, NEWEST_TABLE, BLANK_QUORUM, OWN_ENSEMBLE, TABLE_BEFORE_PAGES, DOUBT, DOUBT_WAITS,
  TABLE_LEASE, LEASE_FROM_SEND, GENERATIONS, RECORDS_BLOCK, NOTE_REVOCATION, RELEASE_WAITS, MISSED_WRITES_WAIT, MISSED_CLAIMS_FAIL,
  SEALED_FOLDER, ZNODES_FIRST, TOKENS_ABOVE_ZXIDS
}
#define KEEPS(rule) (WITHOUT != rule)

#define HAS(set, one) (((set) >> (one)) & 1)
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2))
#define IS_QUORUM(set) (2 * COUNT((set) & voters) > COUNT(voters))
#define WITH_VOTE(set) (IS_QUORUM(set) || (holdsVote && HAS(set, 0)))

typedef Peer {
  byte ensemble;
  byte promised;      /* An epoch. */
  bool leads;
  bool hasTable;      /* The table: its version, its one holder or 0, and whether it is in doubt. */
  byte tableEnsemble;
  byte epoch;
  byte seq;
  byte holder;
  byte token;
  bool isInDoubt;
  byte awaited;       /* A leader's sets of sessions. */
  byte listed;
  bool hasWaited;
  byte tokenCount
}
Peer peers[3];

#define WANTS 0
#define OWNS 1
#define RELEASED 2
#define ENDED 3
typedef Session {
  byte phase;
  byte token;
  bool isLive;        /* Its signal has not aborted. */
  bool isLogged;      /* As far as it knows. */
  byte grant;         /* The token of a grant that is on its way, or 0. */
  bool isFresh;       /* Its last batch was sent in this tick. */
  bool isWriting;     /* A write is on its way. */
  bool wasRevoked;    /* Only for the invariants. */
  bool hasRevocation; /* These two are in the log. */
  bool hasMissed
}
Session sessions[3];  /* 1 and 2 */

byte voters = FIRST_VOTERS, epoch = 1, ensemble = 0, latest = 0, record = 0, highest = 0;
byte electionsLeft = ELECTIONS, restartsLeft = RESTARTS;
bool holdsVote = false, hasStorageLease = true, mayRevoke = REVOKES, mayWrite = WRITES, isSwitched = !HAS_OLD_CLIENT;
byte oldClient = WANTS;
bool L1 = true, L2 = true, L3 = true, L8 = true, L9 = true;
byte at, best, blank;  /* 0 between the steps. */

#define ME peers[p]
#define IT sessions[s]
/* A leader orders nothing beyond its lease on the storage. */
#define SERVES(p) (peers[p].leads && (!KEEPS(STORAGE_LEASE) || peers[p].ensemble == 1 || hasStorageLease))
#define COMMITS(p) (SERVES(p) && p == latest && peers[p].promised == epoch)
#define HAS_COPY(q, p) (peers[q].hasTable && peers[q].epoch == peers[p].epoch && peers[q].seq == peers[p].seq && peers[q].promised == peers[p].promised)
#define COPIES(p) (HAS_COPY(0, p) + 2 * HAS_COPY(1, p) + 4 * HAS_COPY(2, p))
/* A session hears only what a quorum has, and the casting vote makes none. The voters of a replaced ensemble stay as they were. */
#define IS_DECIDED(p) (!KEEPS(QUORUM_HAS_IT) || (peers[p].ensemble == ensemble -> IS_QUORUM(COPIES(p)) : 2 * COUNT(COPIES(p) & FIRST_VOTERS) > COUNT(FIRST_VOTERS)) || (!KEEPS(NO_CASTING_VOTE) && holdsVote && p == 0))
#define IS_LIVE(s) (sessions[s].phase == OWNS && sessions[s].isLive && !sessions[s].wasRevoked)

inline begin(newToken) {
  L1 = IS_LIVE(1) + IS_LIVE(2) + (oldClient == OWNS) <= 1;
  assert(L1);
  L3 = newToken > highest;
  assert(L3);
  highest = newToken
}

inline copyTable(from, to) {
  peers[to].hasTable = true;
  peers[to].tableEnsemble = peers[from].tableEnsemble;
  peers[to].epoch = peers[from].epoch;
  peers[to].seq = peers[from].seq;
  peers[to].holder = peers[from].holder;
  peers[to].token = peers[from].token;
  peers[to].isInDoubt = peers[from].isInDoubt
}

inline stepDown(q) {
  peers[q].leads = false;
  peers[q].awaited = 0;
  peers[q].listed = 0;
  peers[q].hasWaited = false;
  peers[q].tokenCount = 0
}

/* The peers in `set` promise the next epoch to p, and report their tables. */
inline elect(p, set) {
  epoch++;
  electionsLeft--;
  latest = p;
  best = 3;
  blank = 7;
  for (at : 0 .. 2) {
    if
    :: HAS(set, at) ->
      stepDown(at);
      peers[at].promised = epoch;
      if
      /* The table of a replaced ensemble lacks what that has granted since. */
      :: peers[at].hasTable && (peers[at].tableEnsemble == ensemble || !KEEPS(OWN_ENSEMBLE)) ->
        blank = blank & ~(1 << at);
        if
        :: best == 3 -> best = at
        :: best < 3 && KEEPS(NEWEST_TABLE) && 16 * peers[at].epoch + peers[at].seq > 16 * peers[best].epoch + peers[best].seq -> best = at
        :: else
        fi
      :: else
      fi
    :: else
    fi
  }
  if
  /* Voters without a report may have been the quorum of a grant. */
  :: best == 3 || (KEEPS(BLANK_QUORUM) && IS_QUORUM(blank)) ->
    ME.hasTable = true;
    ME.holder = 0;
    ME.token = 0;
    /* A lost table grants nothing until the sessions have claimed their locks. */
    ME.isInDoubt = KEEPS(DOUBT)
  :: else -> copyTable(best, p)
  fi;
  ME.tableEnsemble = ensemble;
  ME.epoch = epoch;
  ME.seq = 0;
  ME.leads = true;
  ME.awaited = (ME.isInDoubt -> 6 : 0);
  at = 0;
  best = 0;
  blank = 0;
  printf("peer %d leads epoch %d with the peers %d: holder %d, in doubt %d\n", p, epoch, set, ME.holder, ME.isInDoubt)
}

#define MAY_ELECT(p, set) (electionsLeft > 0 && HAS(voters, p) && ((set) & voters) == (set) && WITH_VOTE(set) && (p == 0 || !holdsVote || HAS(set, 0)))

inline list(p, s) {
  printf("session %d sends its list to peer %d\n", s, p);
  ME.listed = ME.listed | (1 << s);
  IT.isFresh = true;
  /* It ignores what an earlier leader has told it. */
  IT.grant = (KEEPS(GENERATIONS) -> 0 : IT.grant);
  if
  :: IT.phase != OWNS || ME.holder == s -> skip
  :: else ->
    if
    :: IT.hasRevocation || (IT.isLogged && record != s) -> IT.phase = RELEASED; IT.isLive = false
    :: else ->
      if
      /* After a miss, others may have had the lock. */
      :: ME.holder == 0 && (record == s || (HAS(ME.awaited, s) && (!IT.hasMissed || !KEEPS(MISSED_CLAIMS_FAIL)))) ->
        ME.holder = s;
        ME.token = IT.token;
        ME.seq++
      :: else -> IT.phase = ENDED; IT.isLive = false; IT.isWriting = false
      fi
    fi
  fi;
  if
  :: COMMITS(p) ->
    IT.hasMissed = false;
    record = (record == s && ME.holder != s -> 0 : record)
  :: else
  fi;
  ME.awaited = ME.awaited & ~(1 << s)
}

inline lead(p, s) {
  if
  :: d_step { SERVES(p) && !HAS(ME.listed, s) && (COMMITS(p) || !IT.hasMissed) -> list(p, s) }
  :: d_step {
    SERVES(p) && HAS(ME.listed, s) && IT.phase == WANTS && ME.holder == 0 && !ME.isInDoubt && isSwitched &&
    /* A record that nobody has claimed is a holder, and so is the znode of a contender. */
    (record == 0 || !KEEPS(RECORDS_BLOCK)) && (oldClient != OWNS || !KEEPS(ZNODES_FIRST)) && ME.tokenCount < 3 ->
    ME.tokenCount++;
    ME.holder = s;
    /* The zxid of a contender's znode is 8 * epoch + 2. */
    ME.token = 8 * ME.epoch + (KEEPS(TOKENS_ABOVE_ZXIDS) -> 4 : 0) + ME.tokenCount;
    ME.seq++;
    printf("peer %d grants session %d the token %d\n", p, s, ME.token)
  }
  :: d_step {
    SERVES(p) && HAS(ME.listed, s) && ME.holder == s && IT.phase == WANTS && IT.grant == 0 && IS_DECIDED(p) ->
    /* What a replaced ensemble knows of the log is stale. */
    L2 = ME.ensemble == ensemble;
    assert(L2);
    IT.grant = ME.token;
    IT.isFresh = true;
    printf("peer %d sends the grant to session %d\n", p, s)
  }
  :: d_step {
    SERVES(p) && HAS(ME.listed, s) && ME.holder == s && IT.phase >= RELEASED && (record != s || COMMITS(p)) ->
    record = (record == s -> 0 : record);
    ME.holder = 0;
    ME.token = 0;
    ME.seq++;
    printf("peer %d removes session %d\n", p, s)
  }
  :: d_step { COMMITS(p) && ME.holder == s && record == 0 && IT.phase <= OWNS && !IT.hasRevocation -> record = s; printf("peer %d logs session %d\n", p, s) }
  :: d_step {
    COMMITS(p) && HAS(ME.listed, s) && ME.holder == s && record == s && IT.phase == OWNS && !IT.isLogged && IS_DECIDED(p) ->
    IT.isLogged = true;
    printf("session %d learns that it is logged\n", s)
  }
  :: d_step {
    /* It waits for as long as a lease on the table lasts, and logs the miss. */
    COMMITS(p) && HAS(ME.awaited, s) && (ME.hasWaited || !KEEPS(DOUBT_WAITS)) ->
    ME.awaited = ME.awaited & ~(1 << s);
    IT.hasMissed = true;
    printf("session %d misses the doubt of peer %d\n", s, p)
  }
  :: d_step {
    s == 1 && mayRevoke && COMMITS(p) && ME.holder == s && IT.phase == OWNS ->
    mayRevoke = false;
    IT.wasRevoked = true;
    /* Its holder may miss the notice, and claim the lock from a later table. */
    IT.hasRevocation = KEEPS(NOTE_REVOCATION);
    record = (record == s -> 0 : record);
    ME.holder = 0;
    ME.token = 0;
    ME.seq++;
    printf("peer %d revokes session %d\n", p, s)
  }
  :: d_step {
    s == 1 && COMMITS(p) && ME.holder == s && IT.phase == OWNS && !IT.hasRevocation && IT.token < highest ->
    printf("a write that session %d guards is applied\n", s);
    L9 = false;
    assert(L9)
  }
  :: d_step {
    /* A session that has missed a doubt must first show that it has lost no lock. */
    COMMITS(p) && IT.isWriting && (!IT.hasMissed || !KEEPS(MISSED_WRITES_WAIT)) ->
    IT.isWriting = false;
    printf("the write of session %d is applied\n", s);
    L8 = IT.token == highest || IT.wasRevoked;
    assert(L8)
  }
  fi
}

inline act(s) {
  if
  :: d_step {
    /* Its lease counts from when it has sent the batch, and it begins only under that lease. */
    IT.phase == WANTS && IT.grant != 0 && (IT.isFresh || !KEEPS(LEASE_FROM_SEND)) ->
    IT.phase = OWNS;
    IT.token = IT.grant;
    IT.grant = 0;
    IT.isLive = true;
    printf("session %d owns with the token %d\n", s, IT.token);
    begin(IT.token)
  }
  :: d_step { s == 1 && mayWrite && IT.phase == OWNS -> mayWrite = false; IT.isWriting = true; printf("session %d sends a write\n", s) }
  :: d_step {
    /* A release waits for the writes since the grant. */
    IT.phase == OWNS && (!IT.isWriting || !KEEPS(RELEASE_WAITS)) ->
    IT.phase = RELEASED;
    IT.isLive = false;
    IT.isLogged = false;
    printf("session %d releases\n", s)
  }
  fi
}

inline follow(p, q) {
  d_step {
    peers[p].leads && HAS(FIRST_VOTERS | NEXT_VOTERS, q) && peers[q].ensemble == peers[p].ensemble && peers[q].promised <= peers[p].promised && !HAS_COPY(q, p) ->
    stepDown(q);
    peers[q].promised = peers[p].promised;
    copyTable(p, q);
    printf("peer %d has the table of peer %d\n", q, p)
  }
}

inline serve(p, q, r) {
  if
  :: lead(p, 1)
  :: lead(p, 2)
  :: follow(p, q)
  :: follow(p, r)
  :: d_step { SERVES(p) && ME.isInDoubt && ME.awaited == 0 -> ME.isInDoubt = false; ME.seq++; printf("the doubt of peer %d ends\n", p) }
  :: d_step { MAY_ELECT(p, 1 << p) -> elect(p, (1 << p)) }
  :: d_step { MAY_ELECT(p, (1 << p) | (1 << q)) -> elect(p, ((1 << p) | (1 << q))) }
  :: d_step { MAY_ELECT(p, (1 << p) | (1 << r)) -> elect(p, ((1 << p) | (1 << r))) }
  :: d_step {
    restartsLeft > 0 && ME.hasTable ->
    restartsLeft--;
    stepDown(p);
    ME.hasTable = false;
    ME.epoch = 0;
    ME.seq = 0;
    ME.holder = 0;
    ME.token = 0;
    ME.isInDoubt = false;
    printf("peer %d restarts\n", p)
  }
  :: d_step {
    /* Whoever has acknowledged the page of the new voters has the table up to that page. */
    COMMITS(p) && voters == FIRST_VOTERS && voters != NEXT_VOTERS && ensemble == 0 &&
    (!KEEPS(TABLE_BEFORE_PAGES) || (WITH_VOTE(COPIES(p)) && 2 * COUNT(COPIES(p) & NEXT_VOTERS) > COUNT(NEXT_VOTERS))) ->
    voters = NEXT_VOTERS;
    holdsVote = false;
    if
    :: !HAS(voters, p) -> stepDown(p)
    :: else
    fi;
    printf("the voters are now %d\n", voters)
  }
  :: d_step {
    HAS_TAKEOVER && p > 0 && ensemble == 0 && !hasStorageLease && electionsLeft > 0 ->
    ensemble = 1;
    voters = 1 << p;
    holdsVote = false;
    ME.ensemble = 1;
    printf("peer %d takes over\n", p);
    elect(p, (1 << p))
  }
  :: d_step { COMMITS(p) && !isSwitched -> isSwitched = true; printf("peer %d switches the folder\n", p) }
  fi
}

init {
  d_step {
    for (at : 0 .. 2) { peers[at].promised = 1 }
    at = 0;
    peers[0].leads = true;
    peers[0].hasTable = true;
    peers[0].epoch = 1
  }
  do
  :: serve(0, 1, 2)
  :: serve(1, 0, 2)
  :: serve(2, 0, 1)
  :: act(1)
  :: act(2)
  :: d_step {
    printf("a tick passes\n");
    for (at : 1 .. 2) {
      sessions[at].isFresh = false;
      /* A lock that is not logged ends with the lease on the table. */
      sessions[at].isLive = sessions[at].isLive && (sessions[at].isLogged || !KEEPS(TABLE_LEASE))
    }
    for (at : 0 .. 2) { peers[at].hasWaited = peers[at].leads && peers[at].isInDoubt };
    at = 0
  }
  :: d_step { HAS_VOTE && !holdsVote && voters == FIRST_VOTERS -> holdsVote = true; printf("peer 0 gets the casting vote\n") }
  :: d_step { HAS_TAKEOVER && hasStorageLease -> hasStorageLease = false; printf("the lease on the storage ends\n") }
  :: d_step {
    /* A switched folder takes no znode, whichever version leads. */
    HAS_OLD_CLIENT && oldClient == WANTS && record == 0 && (!isSwitched || !KEEPS(SEALED_FOLDER)) ->
    oldClient = OWNS;
    printf("the old client owns\n");
    begin(8 * epoch + 2)
  }
  :: d_step { oldClient == OWNS -> oldClient = RELEASED; printf("the old client releases\n") }
  od
}
