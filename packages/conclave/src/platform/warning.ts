/** Emits process warnings. Listeners of `process.on('warning')` only see the warnings of their own thread. */
import { emitWarning } from 'node:process'

export function warn(code: string, message: string): void {
  emitWarning(message, { type: 'ConclaveWarning', code })
}

/** Emits the warning directly, because `emitWarning` needs another tick, which an exiting process does not have. */
export function warnAtExit(code: string, message: string): void {
  process.emit('warning', Object.assign(new Error(message), { name: 'ConclaveWarning', code }))
}

const repeatMs = 3_600_000

/** A warning about a condition that lasts. It is emitted at most once an hour. */
export class RepeatedWarning {
  readonly #code: string
  readonly #warn: typeof warn
  #emittedMs = -Infinity

  constructor(code: string, emit: typeof warn) {
    this.#code = code
    this.#warn = emit
  }

  emit(nowMs: number, message: string): void {
    if (nowMs - this.#emittedMs < repeatMs) return
    this.#emittedMs = nowMs
    this.#warn(this.#code, message)
  }
}

export function mibText(bytes: number): string {
  return `${String(Math.round(bytes / 2 ** 20))} MiB`
}
