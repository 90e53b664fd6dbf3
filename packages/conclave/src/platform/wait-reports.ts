/**
 * Reports to `onWait` why a call is still waiting for a peer or a server after 5 s. A handler gets each reason only
 * once, however many calls wait, until all of those calls have settled.
 *
 * Startup passes through many short-lived reasons. So after its first warning, the default handler only gets reasons
 * that have persisted for 5 s. The same holds for a guess, with any handler.
 */
import { messageOf } from '@conclave/core/internal'
import { withCaller, type Clock, warn } from '@conclave/runtime'

/** Receives a sentence for people: which call waits, and why. */
export type WaitHandler = (message: string) => void

/** One reason for a wait. */
export interface WaitReason {
  /** The key for deduplication: equal for reasons that differ only in counters, times or ephemeral ports. */
  readonly key: string
  readonly text: string
  /** True if nothing is known to be wrong. A blocked event loop is then the better explanation. */
  readonly isGuess?: boolean
}

/** Longer than an election or the restart of a peer. */
const reportAfterMs = 5_000
/** Time between two checks for new reasons. */
const checkMs = 1_000

/** The default handler. */
export function warnOfWait(message: string): void {
  warn('CONCLAVE_WAITING', message)
}

type Reasons = readonly WaitReason[]

/**
 * The reasons already reported to one handler. `keys` is bounded by the number of servers times the kinds of failure.
 */
interface Reported {
  callCount: number
  readonly keys: Set<string>
  /** Since when each unreported reason has been continuously present. */
  sinceMs: Map<string, number>
}

export class WaitReports {
  readonly #clock: Clock
  readonly #reasons: () => Reasons | Promise<Reasons>
  readonly #handlers = new Map<WaitHandler, Reported>()

  constructor(clock: Clock, reasons: () => Reasons | Promise<Reasons>) {
    this.#clock = clock
    this.#reasons = reasons
  }

  /** Settles like `waiting`, and reports to `onWait` until then. `what` names the call. */
  during<T>(what: string, waiting: Promise<T>, onWait: WaitHandler | null): Promise<T> {
    if (onWait === null) return withCaller(waiting)
    const reported: Reported = this.#handlers.get(onWait) ?? {
      callCount: 0,
      keys: new Set(),
      sinceMs: new Map(),
    }
    this.#handlers.set(onWait, reported)
    reported.callCount += 1
    const fromMs = this.#clock.nowMs()
    let isSettled = false
    let [checkCount, checkedMs, blockedMs] = [0, fromMs, 0]
    const report = async (): Promise<void> => {
      const isBlocked = 3 * blockedMs >= checkedMs - fromMs
      const reasons = (await this.#reasons()).map((one) =>
        isBlocked && one.isGuess === true ? blockedFor(blockedMs) : one,
      )
      const mayPass = onWait === warnOfWait || reasons.some(({ isGuess }) => isGuess === true)
      const minAgeMs = mayPass && reported.keys.size > 0 ? reportAfterMs : 0
      const texts = isSettled
        ? []
        : takeNewReasons(reported, reasons, this.#clock.nowMs(), minAgeMs)
      if (texts.length === 0) return
      const seconds = Math.round((this.#clock.nowMs() - fromMs) / 1_000)
      await callSafely(onWait, `${what} has waited ${String(seconds)} s: ${texts.join('; ')}`)
    }
    const check = (): void => {
      cancel = this.#clock.after(checkMs, check)
      const nowMs = this.#clock.nowMs()
      blockedMs += Math.max(0, nowMs - checkedMs - checkMs)
      checkedMs = nowMs
      checkCount += 1
      if (Math.max(checkCount * checkMs, nowMs - fromMs) < reportAfterMs) return
      // Reading the reasons fails if the peer has ended. The waiting call then rejects anyway.
      report().catch(() => undefined)
    }
    let cancel = this.#clock.after(checkMs, check)
    const settle = (): void => {
      isSettled = true
      cancel()
      reported.callCount -= 1
      if (reported.callCount === 0) this.#handlers.delete(onWait)
    }
    waiting.then(settle, settle)
    return withCaller(waiting)
  }
}

function blockedFor(ms: number): WaitReason {
  const text = `the event loop of this process was blocked for ${String(Math.round(ms / 1_000))} s of that time: look for long synchronous work, or give the process more CPU`
  return { key: 'blocked', text }
}

/** Returns the texts of the unreported reasons that have lasted `minAgeMs`, and notes them as reported. */
function takeNewReasons(
  reported: Reported,
  reasons: Reasons,
  nowMs: number,
  minAgeMs: number,
): string[] {
  const before = reported.sinceMs
  reported.sinceMs = new Map()
  return reasons.flatMap(({ key, text }) => {
    if (reported.keys.has(key)) return []
    const sinceMs = before.get(key) ?? nowMs
    reported.sinceMs.set(key, sinceMs)
    if (nowMs - sinceMs < minAgeMs) return []
    reported.keys.add(key)
    return [text]
  })
}

/** Calls a handler. If it throws or rejects, the message becomes a warning, so that it is not lost. */
async function callSafely(onWait: (message: string) => unknown, message: string): Promise<void> {
  try {
    await onWait(message)
  } catch (error) {
    warnOfWait(`${message} (the function onWait has failed: ${messageOf(error)})`)
  }
}
