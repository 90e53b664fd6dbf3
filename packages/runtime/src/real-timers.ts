/**
 * Timers that fire even while a test runner has replaced the platform's with fakes. Peers and sessions need them for
 * real sockets and disks, as a database driver does.
 *
 * A callback is given to both the current function and the one found at load time, and runs for whichever fires first. So
 * a test can still advance its fake timers to reach a timeout, and fakes that were on only at load time do no harm.
 */
import { emitWarning } from 'node:process'
import timers from 'node:timers'
import { scheduler } from 'node:timers/promises'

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
  if (setImmediate === loaded.setImmediate) {
    const immediate = setImmediate(callback)
    return () => clearImmediate(immediate)
  }
  return firstOf(callback, (fire) => {
    const [current, earlier] = [setImmediate(fire), loaded.setImmediate(fire)]
    return () => {
      clearImmediate(current)
      loaded.clearImmediate(earlier)
    }
  })
}

/** Like `setTimeout`. The returned function cancels the timer. */
export function startTimeout(source: Timeouts, ms: number, callback: () => void): () => void {
  const { setTimeout, clearTimeout } = source
  if (setTimeout === loaded.setTimeout) {
    const timer = setTimeout(callback, ms)
    return () => clearTimeout(timer)
  }
  return firstOf(callback, (fire) => {
    const [current, earlier] = [setTimeout(fire, ms), loaded.setTimeout(fire, ms)]
    return () => {
      clearTimeout(current)
      loaded.clearTimeout(earlier)
    }
  })
}

/** Calls back for the first of the timers that `start` sets, and cancels the other. */
function firstOf(callback: () => void, start: (fire: () => void) => () => void): () => void {
  const cancel = start(() => {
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
    emitWarning(
      'Conclave was loaded while the timers were fake, so its calls wait until those are advanced or reset; import it before you enable fake timers',
      { type: 'ConclaveWarning', code: 'CONCLAVE_FAKE_TIMERS' },
    )
  })
}
