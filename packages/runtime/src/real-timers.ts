/**
 * Scheduling that works while a test runner has replaced the platform's functions with fakes. Peers and sessions need it
 * for real sockets and disks, as a database driver does. The lint rule `real-scheduling` keeps other files from those functions.
 *
 * Ticks, microtasks and immediates use Node's own function, captured at load time. If that was replaced already, they use
 * a promise, which no runner fakes.
 *
 * A timeout has no such substitute. It is given to both the current function and the one found at load time, and runs for
 * whichever fires first. So a test can still advance its fake timers to reach it.
 */
import timers from 'node:timers'
import { scheduler } from 'node:timers/promises'
import { forgetTimer, ownTimer } from './process-hold.ts'
import { warn } from './warning.ts'

/** The globals, or `node:timers`. Jest and Vitest replace the first, and `node:test` both. */
interface Timeouts {
  readonly setTimeout: (callback: () => void, ms: number) => NodeJS.Timeout
  readonly clearTimeout: (timer: NodeJS.Timeout) => void
}

const loaded = { ...timers }
let isChecked = false

/** Like `queueMicrotask`. */
export const nextMicrotask: (callback: () => void) => void = isOfNode(queueMicrotask)
  ? queueMicrotask
  : (callback) => void Promise.resolve().then(callback)

// oxlint-disable-next-line typescript/unbound-method
const { nextTick: loadedTick } = process

/** Like `process.nextTick`. */
export const nextTick: (callback: () => void) => void = isOfNode(loadedTick)
  ? loadedTick
  : nextMicrotask

const hasImmediate = isOfNode(loaded.setImmediate)

/** Like `setImmediate`. The returned function cancels the call. */
export function startImmediate(callback: () => void): () => void {
  if (hasImmediate) return arm(callback, loaded.setImmediate, loaded.clearImmediate)
  let isCancelled = false
  void scheduler.yield().then(() => isCancelled || callback())
  return () => (isCancelled = true)
}

/** Resolves in the next turn of the event loop. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => void startImmediate(resolve))
}

/** Resolves after `ms`. */
export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => void startTimeout(timers, ms, resolve))
}

/** Like `setTimeout`. The returned function cancels the timer. */
export function startTimeout(source: Timeouts, ms: number, callback: () => void): () => void {
  if (!isChecked) void warnIfFake()
  const start = ({ setTimeout, clearTimeout }: Timeouts, fire: () => void): (() => void) => {
    let timer: NodeJS.Timeout
    const onDue = (): void => {
      forgetTimer(timer)
      fire()
    }
    const cancel = arm(onDue, (run) => (timer = ownTimer(setTimeout(run, ms))), clearTimeout)
    return () => {
      forgetTimer(timer)
      cancel()
    }
  }
  if (source.setTimeout === loaded.setTimeout) return start(source, callback)
  return firstOf(callback, (fire) => [start(source, fire), start(loaded, fire)])
}

/**
 * Sets one timer, and returns the function that cancels it. A fake of `node:test`, known by its `runAt`, is only
 * disarmed: it is cleared by its position in a queue, and after a `reset()` a timer of the next test has that position.
 */
function arm<Timer>(
  callback: () => void,
  set: (run: () => void) => Timer,
  clear: (timer: Timer) => void,
): () => void {
  let armed: (() => void) | undefined = callback
  const timer = set(() => armed?.())
  return () => {
    armed = undefined
    if (!('runAt' in Object(timer))) clear(timer)
  }
}

/** Calls back for the first of the timers that `start` sets, and cancels the other. */
function firstOf(callback: () => void, start: (fire: () => void) => (() => void)[]): () => void {
  const cancel = (): void => {
    for (const one of cancels) one()
  }
  const cancels = start(() => {
    cancel()
    callback()
  })
  return cancel
}

/**
 * Recognises Node's own schedulers by the check of their argument. Fakes have no common mark. A mistake costs only
 * speed, because the substitutes always work.
 */
function isOfNode(schedule: (callback: () => void) => unknown): boolean {
  return String(schedule).includes('validateFunction(')
}

/** Warns if an immediate does not fire, because no real timer was left at load time. */
async function warnIfFake(): Promise<void> {
  isChecked = true
  if (hasImmediate) return
  const probe = { hasFired: false }
  timers.setImmediate(() => (probe.hasFired = true))
  await scheduler.yield()
  if (probe.hasFired) return
  warn(
    'CONCLAVE_FAKE_TIMERS',
    'Conclave was loaded while the timers were fake, so the heartbeats and elections of a real peer wait until those are advanced or reset; import it before you enable fake timers',
  )
}
