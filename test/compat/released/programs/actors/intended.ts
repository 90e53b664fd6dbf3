/** The intended differences from a release in programs of actors. `Intended` has the rules for an entry. */
import type { Difference as AnyDifference, Intended, ProgramKind } from '../compare.ts'
import { isOneOf, programOf, tasks, type Action, type Actor, type Program } from './program.ts'

interface Difference extends AnyDifference<Program> {
  /** `undefined` for an observation of the whole app. */
  readonly actor: Actor | undefined
}

type Entry = Omit<Intended<Program>, 'applies'> & { readonly applies: (one: Difference) => boolean }

const does = (actor: Actor | undefined, ...actions: Action[]): boolean =>
  actor?.steps.some(({ action }) => actions.includes(action)) === true
const isTask = (actor: Actor | undefined): boolean => isOneOf(actor?.recipe ?? '', tasks)
const awaitsStopUntraced = (actor: Actor): boolean =>
  isTask(actor) && actor.isTranspiled && does(actor, 'awaitEnd')
const hasGrace = ({ program }: Difference): boolean => (program.close?.graceMs ?? 0) > 0
const isRecordOfRun = ({ aspect }: Difference): boolean =>
  isOneOf(aspect, ['first attempt', 'successor'])

/** Returns the outcomes of the same subject whose aspects match, with the candidate. */
function outcomes({ key, seen }: Difference, aspect: RegExp): string[] {
  const subject = key.slice(0, key.indexOf(':'))
  return [...seen].flatMap(([one, { outcome }]) =>
    one.startsWith(subject) && aspect.test(one) ? outcome : [],
  )
}

/** Whether the last callback has failed with `PEER_CLOSED` just as `close()` has settled. */
function closesWithLastCallback({ seen }: Difference): boolean {
  const [, last] = [...seen].findLast(([key]) => key.endsWith(': callback')) ?? []
  return last?.outcome === 'PEER_CLOSED' && last.atMs === seen.get('app: close')?.atMs
}

/** Whether a callback has failed just as the 2 s have ended that `close()` gives pending writes. */
function failsAfterFlush({ program: { eventAtMs, close }, seen }: Difference): boolean {
  const endMs = eventAtMs + (close?.graceMs ?? 0) + 2_000
  return [...seen].some(
    ([key, { outcome, atMs }]) =>
      key.endsWith(': callback') && outcome === 'SESSION_CLOSED' && atMs === endMs,
  )
}

/** Returns the actors that can cause this difference: its own, or all if the shutdown waits for them. */
function causes(one: Difference): readonly Actor[] {
  return one.actor === undefined || one.program.close !== undefined
    ? one.program.actors
    : [one.actor]
}

const entries: readonly Entry[] = [
  {
    releases: ['75241d0f'],
    why: 'a run that cannot have noticed close() or stop() is done, and is not repeated',
    applies: (one) =>
      isRecordOfRun(one) &&
      outcomes(one, /first attempt/).includes('done') &&
      !does(one.actor, 'checkSignal', 'awaitSignal') &&
      !outcomes(one, /read\w+Subscription/).includes('true') &&
      !outcomes(one, /inner/).some((outcome) => /^[A-Z]/.test(outcome)),
  },
  {
    releases: ['75241d0f'],
    why: 'onError is told of a callback of once that may have stopped early',
    applies: ({ actor, aspect, after }) =>
      actor?.recipe === 'once' && aspect === 'onError ABORTED' && after === 'called',
  },
  {
    releases: ['75241d0f'],
    why: 'peer.close() leaves the session of a running callback open',
    applies: ({ program, aspect }) =>
      program.event === 'closePeer' && !isOneOf(aspect, ['peer.close', 'distinct tokens']),
  },
  {
    releases: ['75241d0f'],
    why: 'a call that waits for another process without a timeoutMs uses up no grace',
    applies: (one) =>
      hasGrace(one) &&
      one.program.actors.some(
        ({ contendedMs, timeoutMs }) => contendedMs !== undefined && timeoutMs === undefined,
      ),
  },
  {
    releases: ['75241d0f'],
    why: 'stop() from a timer waits for the callback',
    applies: ({ actor, aspect }) => isTask(actor) && aspect === 'timer',
  },
  {
    releases: ['75241d0f'],
    why: 'a compiled callback that awaits its own stop() continues a second later',
    applies: (one) => !one.aspect.endsWith('awaitEnd') && causes(one).some(awaitsStopUntraced),
  },
  {
    releases: ['75241d0f'],
    why: 'topics work under fake timers',
    applies: (one) =>
      one.program.hasFakeTimers &&
      causes(one).some((actor) =>
        does(actor, 'publish', 'readSharedSubscription', 'readOwnSubscription'),
      ),
  },
  {
    releases: ['75241d0f'],
    why: 'close() gives each pending write 2 s, also without a quorum',
    applies: (one) =>
      one.program.event === 'cut' &&
      failsAfterFlush(one) &&
      isOneOf(`${one.aspect} ${one.before} ${one.after}`, [
        'close "resolved" TIMEOUT',
        'onError TIMEOUT called missing',
        'callback TIMEOUT SESSION_CLOSED',
        'onError SESSION_CLOSED missing called',
      ]),
  },
  {
    releases: ['108b8216'],
    why: 'each owner has its own token',
    applies: ({ aspect, after }) => aspect === 'distinct tokens' && after === 'true',
  },
  {
    releases: ['108b8216'],
    why: 'app.peer can be assigned',
    applies: ({ aspect, after }) => aspect === 'read-only properties' && after === '',
  },
  {
    releases: ['108b8216'],
    why: 'a compiled callback that awaits its own stop() does not hang',
    applies: (one) => causes(one).some(awaitsStopUntraced),
  },
  {
    releases: ['108b8216'],
    why: 'a call that waits with its own timeoutMs keeps the grace open',
    applies: (one) =>
      hasGrace(one) &&
      one.program.actors.some(
        ({ contendedMs, timeoutMs }) => contendedMs !== undefined && timeoutMs !== undefined,
      ),
  },
  {
    releases: ['108b8216'],
    why: 'concurrent writes do not hang under fake timers',
    applies: ({ program: { hasFakeTimers, actors } }) =>
      hasFakeTimers && (actors.length > 1 || actors.some(({ count }) => count > 1)),
  },
  {
    releases: ['108b8216'],
    why: 'the first look at the signal of a lock shows a forced release',
    applies: ({ program, actor }) =>
      program.event === 'forceRelease' &&
      program.eventAtMs < 50 &&
      !isTask(actor) &&
      does(actor, 'checkSignal', 'awaitSignal'),
  },
  {
    releases: ['108b8216'],
    why: 'an early forced release aborts the signal at once, so release() has no unseen loss to report',
    applies: ({ program, actor, aspect, after }) =>
      program.event === 'forceRelease' &&
      program.eventAtMs < 50 &&
      !isTask(actor) &&
      does(actor, 'awaitEnd', 'throw') &&
      `${aspect} ${after}` === 'onError NO_NODE missing',
  },
  {
    releases: ['108b8216'],
    why: 'a callback has noticed close() if that has ended an older subscription which it reads',
    applies: (one) =>
      (isRecordOfRun(one) || one.aspect === 'onError ABORTED') &&
      outcomes(one, /readSharedSubscription/).includes('true'),
  },
  {
    releases: ['108b8216'],
    why: 'a subscription or a task that has ended before close() interrupts no callback',
    applies: (one) =>
      isOneOf(`${one.aspect} ${one.after}`, [
        'first attempt done',
        'successor missing',
        'onError ABORTED missing',
      ]) &&
      one.program.close !== undefined &&
      one.program.actors.some((actor) => does(actor, 'subscribeBriefly', 'innerTask')),
  },
  {
    releases: ['108b8216'],
    why: 'the limits of closeOnSignals hold for the close() of a listener',
    applies: ({ program: { signal }, key }) =>
      signal?.limitsOf === 'closeOnSignals' &&
      (signal.listener === 'nothing' ||
        (signal.listener === 'lock' && !signal.ownsPeer && key !== 'listener: lock')),
  },
  {
    releases: ['108b8216'],
    why: 'without an owned peer, closeOnSignals does not end the grace period of a listener',
    applies: (one) =>
      one.program.signal?.limitsOf === 'listener' && !one.program.signal.ownsPeer && hasGrace(one),
  },
  {
    releases: ['108b8216'],
    why: 'close() resolves if the closing peer has ended the last callback, also after the deadline',
    applies: (one) =>
      `${one.key} ${one.before} ${one.after}` === 'app: close TIMEOUT "resolved"' &&
      closesWithLastCallback(one),
  },
  {
    releases: ['e714c01c'],
    why: 'a listener runs before the close begins, so its lock and its limits count',
    applies: (one) =>
      one.program.signal?.limitsOf === 'listener' ||
      (one.program.signal?.listener === 'lock' && (hasGrace(one) || one.key === 'listener: lock')),
  },
]

export const actors: ProgramKind<Program> = {
  folder: 'actors',
  programOf,
  // The first releases with `closeOnSignals`, and with topics, maps and limiters.
  oldestReleaseOf: ({ signal }) => (signal === undefined ? '75241d0f' : '108b8216'),
  intended: entries.map((entry) => ({
    ...entry,
    applies: (one) =>
      entry.applies({ ...one, actor: one.program.actors[Number(/^a(\d)/.exec(one.key)?.[1])] }),
  })),
}
