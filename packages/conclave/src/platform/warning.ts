/** What the warnings about memory and disk share. */
import type { warn } from '@conclave/runtime'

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
