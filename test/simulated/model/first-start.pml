/*
 * The first start: a model for Spin of an empty replica that finds no head in a database. The service may be new, or its owner may
 * have lost the table. packages/core/src/formation/archive/ownership/claim.ts is the code, and checks.ts has the checks.
 * docs/decisions/0102-a-first-start-outwaits-a-lease.md says why no evidence from the server shortens the wait.
 *
 * An owner serves at the start. No step has to happen, so an owner that stalls or is cut off is a run that omits its renewals.
 *
 * Bounds
 * - One newcomer, which cannot reach the owner, and one EVENT. Time has whole ticks.
 * - The server's evidence is perfect: it forgets no table that it has had, and the clock of its age never jumps.
 *
 * Omitted: swaps in flight and sessions, which ownership.pml has. An owner that still reaches the former server. Liveness.
 */

/* The settings. checks.ts overrides them. */
#define DROP     1      /* The table is dropped, with its schema or its database. The owner may lose its connection too. */
#define RECREATE 2      /* A new server starts without data, as a container without a volume does. */
#define SWITCH   3      /* The URL leads to another running server, such as one restored from before the first deploy. */
#ifndef EVENT
#define EVENT DROP
#endif
#ifndef TRUSTS_UNUSED   /* The newcomer does not wait on a server that has run for a hold, and has never had the table. */
#define TRUSTS_UNUSED 0
#endif
#ifndef WITHOUT         /* The rule that is left out. */
#define WITHOUT 0
#endif

/* The rules. Each is explained where KEEPS asks for it. */
mtype = { HOLD_WITHOUT_CONNECTION, HOLD_ON_UNUSED_SERVER }
#define KEEPS(rule) (WITHOUT != rule)

/* Times, in ticks. A lease still holds in its last tick. */
#define SHORT_WAIT 1
#define LEASE_TIME 2
#define HOLD_TIME  3

/* The server that the URL leads to. */
bool hasHead = true, hasHadTable = true, isOwnerConnected = true
byte serverAge = HOLD_TIME

byte leaseAge                   /* Of the owner. */
byte missingFor                 /* How long the newcomer has found no head. */
bool hasBegun

/* U8: no two ensembles serve at once. */
bool U8 = true

/* HOLD_WITHOUT_CONNECTION: an advisory lock of the owner ends with its connection, but its lease does not.
   HOLD_ON_UNUSED_SERVER: a lease may come from another server, of which this one knows nothing. */
#define seemsNew (serverAge == HOLD_TIME && \
  ((!isOwnerConnected && !KEEPS(HOLD_WITHOUT_CONNECTION)) || (!hasHadTable && (TRUSTS_UNUSED || !KEEPS(HOLD_ON_UNUSED_SERVER)))))

#define raise(time) time = (time < HOLD_TIME -> time + 1 : time)

active proctype owner() {
end:
  do
  :: d_step { !hasBegun ->
      printf("the owner writes its head\n")
      hasHead = true; hasHadTable = true; isOwnerConnected = true; leaseAge = 0; missingFor = 0 }
  :: d_step { isOwnerConnected -> printf("the owner loses its connection\n"); isOwnerConnected = false }
  od
}

active proctype newcomer() {
end:
  d_step { !hasHead && missingFor >= (seemsNew -> SHORT_WAIT : HOLD_TIME) ->
    printf("the newcomer begins a new service after %d ticks\n", missingFor)
    hasBegun = true; U8 = leaseAge > LEASE_TIME; assert(U8) }
}

active proctype database() {
  if
  :: d_step { EVENT == DROP -> printf("the table is dropped\n"); hasHead = false }
  :: d_step { EVENT != DROP ->
      serverAge = (EVENT == RECREATE -> 0 : HOLD_TIME)
      printf("the URL leads to a server of age %d that has never had the table\n", serverAge)
      hasHead = false; hasHadTable = false; isOwnerConnected = false }
  fi
}

active proctype clock() {
  do
  :: d_step { printf("a tick\n"); raise(serverAge); raise(leaseAge); raise(missingFor); missingFor = (hasHead -> 0 : missingFor) }
  od
}
