/*
 * Whose data it is: a model for Spin of an empty process that reads a head, and then joins the members that it names, or restores.
 * packages/core/src/formation/identity/identity.ts is the code, docs/internals/PROTOCOL.md has the invariant, and checks.ts the checks.
 *
 * Production's leader writes the head of the ORIGINAL storage. Somebody can copy that head at any time, again and again. The newcomer
 * has any secret, schema and storage. Its URL may also have the setting `adopt`, which an operator has made for the copy.
 *
 * Bounds
 * - One newcomer, and WRITES writes of the head. Between two copies, the leader writes twice or never.
 * - The copy has another route than the original. Behind a pooler it has the same origin. The original may have either route.
 * - The newcomer can reach production's replicas, and they accept it if it has their secret.
 *
 * Omitted: the hold and the lease, which ownership.pml has, so a claim is one step here. A directory with data. Liveness.
 */

/* The settings. checks.ts overrides them. */
#ifndef IS_DATABASE
#define IS_DATABASE 0
#endif
#ifndef HAS_SAME_ROUTE  /* Behind proxies, the copy has the very URL of the original. */
#define HAS_SAME_ROUTE 0
#endif
#ifndef WITHOUT         /* The rule that is left out. */
#define WITHOUT 0
#endif

/* The rules. Each is explained where KEEPS asks for it. */
mtype = {
  SAME_SECRET, SAME_SCHEMA, NOT_MOVED_AWAY, ADOPTION_HAS_ROUTE, FRESH_WRITE, NEXT_WRITE, CLAIM_DROPS_MEMBERS, LOCKED_OUT_SAME_ROUTE, WAIT_FOR_HEAD
}
#define KEEPS(rule) (WITHOUT != rule)

#define WRITES   5
#define ORIGINAL 0
#define COPY     1

typedef Head {
  bool exists, namesMembers, isInherited, hasMoved
  byte counter
}
Head heads[2]
bool runs = true, isLockedOut
byte writeCount = 1

/* The newcomer. */
byte storage
bool hasSecret, hasSchema, hasRoute, adoptsCopy
byte seenCounter
bool isProven, hasBegun, hasRestored
#define head heads[storage]

/* U22: only a process with the service's secret, schema and current storage joins it, or takes that storage. */
bool U22 = true
#define isOwn (storage == ORIGINAL && hasSecret && hasSchema && !heads[ORIGINAL].hasMoved)

/* ADOPTION_HAS_ROUTE: the setting for a copy must not open the original. */
#define adopts (adoptsCopy && (storage == COPY || !KEEPS(ADOPTION_HAS_ROUTE)))
/* SAME_SECRET, SAME_SCHEMA, NOT_MOVED_AWAY: what the head records must match. */
#define matches (((hasSecret || !KEEPS(SAME_SECRET)) && (hasSchema || !KEEPS(SAME_SCHEMA)) || adopts) && (!head.hasMoved || !KEEPS(NOT_MOVED_AWAY)))
/* FRESH_WRITE: a bucket does not tell that it is a copy. A database does.
   LOCKED_OUT_SAME_ROUTE: a leader that cannot write proves nothing, and a pooler may choose the database by the user. */
#define trustsMembers (head.isInherited -> isLockedOut && (hasRoute || !KEEPS(LOCKED_OUT_SAME_ROUTE)) \
  : IS_DATABASE || hasRoute || isProven || !KEEPS(FRESH_WRITE))

proctype production() {
end:
  do
  :: d_step { runs && !isLockedOut && writeCount < WRITES ->
      printf("the leader writes its head\n")
      writeCount++; heads[ORIGINAL].counter = writeCount
      heads[ORIGINAL].exists = true; heads[ORIGINAL].namesMembers = true; heads[ORIGINAL].isInherited = false }
  :: d_step { runs -> printf("the service stops\n"); runs = false }
  :: d_step { IS_DATABASE && !isLockedOut ->
      printf("the database restarts, and refuses the leader\n"); isLockedOut = true; heads[ORIGINAL].isInherited = true }
  :: d_step { heads[ORIGINAL].exists && !heads[ORIGINAL].hasMoved && !hasRestored ->
      printf("the service moves away\n"); heads[ORIGINAL].hasMoved = true }
  :: d_step { runs && !isLockedOut && !heads[ORIGINAL].hasMoved && heads[ORIGINAL].exists && !hasBegun ->
      printf("the storage is emptied\n"); heads[ORIGINAL].exists = false }
  :: d_step { heads[ORIGINAL].exists && !hasRestored && (!heads[COPY].exists || writeCount > heads[COPY].counter + 1) ->
      printf("the storage is copied\n")
      heads[COPY].exists = true; heads[COPY].namesMembers = true; heads[COPY].isInherited = IS_DATABASE; heads[COPY].counter = writeCount }
  od
}

proctype newcomer() {
end:
  do
  /* NEXT_WRITE: another copy also changes the head, but skips some writes. */
  :: d_step { head.exists && head.counter != seenCounter ->
      printf("the newcomer reads the head %d\n", head.counter)
      isProven = isProven || (seenCounter != 0 && (head.counter == seenCounter + 1 || !KEEPS(NEXT_WRITE))); seenCounter = head.counter }
  :: d_step { head.exists && head.namesMembers && runs && hasSecret && (hasRestored || (matches && trustsMembers)) ->
      printf("the newcomer meets the members\n"); U22 = isOwn; assert(U22) }
  /* CLAIM_DROPS_MEMBERS: the restored ensemble would look for them, and supersede them. */
  :: d_step { head.exists && !hasRestored && matches && (storage == COPY || !runs || isLockedOut) ->
      printf("the newcomer restores\n"); U22 = storage == COPY || isOwn; assert(U22)
      hasRestored = true; head.namesMembers = head.namesMembers && (trustsMembers || !KEEPS(CLAIM_DROPS_MEMBERS)) }
  /* WAIT_FOR_HEAD: the wait outlasts a renewal, so it ends only if no leader can write. */
  :: d_step { !head.exists && !hasBegun && (storage == COPY || !runs || isLockedOut || !KEEPS(WAIT_FOR_HEAD)) ->
      printf("the newcomer begins a new service\n"); hasBegun = true; U22 = storage == COPY || !runs || isLockedOut; assert(U22) }
  od
}

inline choose(flag) { if :: flag = true :: flag = false fi }

init {
  atomic {
    choose(storage); choose(hasSecret); choose(hasSchema); choose(adoptsCopy); choose(hasRoute)
    hasRoute = hasRoute && (storage == ORIGINAL || HAS_SAME_ROUTE)
    printf("the newcomer has storage %d, secret %d, schema %d, route %d, adopt %d\n", storage, hasSecret, hasSchema, hasRoute, adoptsCopy)
    heads[ORIGINAL].exists = true; heads[ORIGINAL].namesMembers = true; heads[ORIGINAL].counter = writeCount
    run production(); run newcomer()
  }
}
