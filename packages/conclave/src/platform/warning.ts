/** Limits how often a warning is emitted: once an hour for memory and disk, and once in a process for options. */
import { hash } from 'node:crypto'
import { workerData } from 'node:worker_threads'
import { warn } from '@conclave/runtime'
import type { ThreadJob } from './program-thread.ts'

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

/** The warnings already emitted, each with a hash of its value. */
const warnings = new Set<string>()
/** These threads emit no warnings, because they only repeat the checks of the thread that opened the peer. */
const peerThreads: readonly unknown[] = ['peer', 'spare'] satisfies ThreadJob[]

/** Emits a warning about the options, once in a process for each value. */
export function warnOnce(code: string, message: string, value: string | Uint8Array = ''): void {
  const key = message + hash('sha256', value)
  if (warnings.has(key) || peerThreads.includes(workerData)) return
  warnings.add(key)
  warn(code, message)
}
