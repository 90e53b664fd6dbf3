/**
 * Timers that fire even while a test runner has replaced the platform's with fakes. Peers and sessions need them for
 * real sockets and disks, as a database driver does.
 *
 * A callback is given to both the current function and the one found at load time, and runs for whichever fires first. So
 * a test can still advance its fake timers to reach a timeout, and fakes that were on only at load time do no harm.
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

/** Like `setImmediate`. The returned function cancels the call. */
export function startImmediate(callback: () => void): () => void {
  if (!isChecked) void warnIfFake()
  const { setImmediate, clearImmediate } = timers
  if (setImmediate === loaded.setImmediate) return arm(callback, setImmediate, clearImmediate)
  return firstOf(callback, (fire) => [
    arm(fire, setImmediate, clearImmediate),
    arm(fire, loaded.setImmediate, loaded.clearImmediate),
  ])
}

/** Like `setTimeout`. The returned function cancels the timer. */
export function startTimeout(source: Timeouts, ms: number, callback: () => void): () => void {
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

/** Like `process.nextTick`. Jest fakes that, and marks its fakes with their `clock`. */
export function nextTick(callback: () => void): void {
  // oxlint-disable-next-line typescript/unbound-method
  if ('clock' in process.nextTick) startImmediate(callback)
  else process.nextTick(callback)
}

/** Like `queueMicrotask`, which Jest fakes too. */
export function nextMicrotask(callback: () => void): void {
  if ('clock' in queueMicrotask) void Promise.resolve().then(callback)
  else queueMicrotask(callback)
}

/** Warns if an immediate does not fire, because no real timer was left at load time. Nobody fakes `scheduler.yield`. */
async function warnIfFake(): Promise<void> {
  isChecked = true
  const probe = { hasFired: false }
  startImmediate(() => (probe.hasFired = true))
  // Other runtimes than Node may lack it.
  await (scheduler as Partial<typeof scheduler> | undefined)?.yield?.().then(() => {
    if (probe.hasFired) return
    warn(
      'CONCLAVE_FAKE_TIMERS',
      'Conclave was loaded while the timers were fake, so its calls wait until those are advanced or reset; import it before you enable fake timers',
    )
  })
}
