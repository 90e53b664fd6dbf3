/** What all workloads share: their loops of calls, and their reports to the fleet. */
import { tell } from '../../../../support/processes/ipc.ts'
import { nowMs, sleep } from '../../../../support/processes/waiting.ts'
import type { InvoiceNotice } from './invoices.ts'

/** A replica has a `lock` for moments, and can keep a `long-lock` for seconds or for ever. */
export type Ownership = 'lock' | 'long-lock' | 'leadership'

export type Notice = { readonly atMs: number } & (
  | InvoiceNotice
  /** The replica was the owner at `atMs`, as far as its signal knew. */
  | { readonly type: Ownership; readonly token: bigint }
  /** A write has raised the service's counter to this value. */
  | { readonly type: 'count'; readonly count: number; readonly calledMs: number }
  /** A read has returned this value of the counter. */
  | { readonly type: 'seen'; readonly count: number }
  /** A step of an order's workflow has returned this value, so it is saved. */
  | { readonly type: 'step'; readonly order: number; readonly name: string; readonly value: string }
  | { readonly type: 'failure' | 'warning'; readonly code: unknown; readonly message: string }
)

export interface Owned {
  readonly token: bigint
  readonly signal: AbortSignal
}

export const report: (notice: Notice) => void = tell

/** Returns false if the ownership has ended. The clock is read first, so a stall cannot make a report late. */
export function reportOwned(type: Ownership, { token, signal }: Owned): boolean {
  const atMs = nowMs()
  if (signal.aborted) return false
  report({ type, token, atMs })
  return true
}

export function reportError(type: 'failure' | 'warning', error: unknown): void {
  const { code, message } = error as NodeJS.ErrnoException
  report({ type, code, message, atMs: nowMs() })
}

/** Makes a write that resolves with the counter's new value, and reports that. */
export async function reportCount(write: () => Promise<number>): Promise<number> {
  const calledMs = nowMs()
  const count = await write()
  report({ type: 'count', count, calledMs, atMs: nowMs() })
  return count
}

const loops: Promise<void>[] = []
let isDraining = false

/** Repeats the call until `drain`, and reports its failures. The pause is the fleet's by default; `Infinity` leaves it at one call. */
export function keepCalling(
  call: () => Promise<unknown>,
  nextPauseMs = (): number => Number(process.argv[2]),
): void {
  const loop = async (): Promise<void> => {
    do {
      await call().catch((error: unknown) => reportError('failure', error))
      const pauseMs = nextPauseMs()
      if (pauseMs === Infinity) return
      await sleep(pauseMs)
    } while (!isDraining)
  }
  loops.push(loop())
}

/** Ends the calls of `keepCalling`, as a load balancer does before SIGTERM. */
export async function drain(): Promise<void> {
  isDraining = true
  await Promise.all(loops)
}
