/**
 * What calls do during an outage of the shared storage. Those with a short default limit fail at once (call-timeouts.ts). The others
 * wait here, before the log, so that a call which gives up has had no effect.
 */
import type { Session } from '@conclave/core'
import { TransientSet } from '@conclave/core/internal'
import { orAborted, type Abortable } from '../abort-signals.ts'
import { startTimer, type Clock } from '../clock.ts'

/** What knows of trouble with the shared storage: a session, or a provider of sessions. */
export interface StorageWitness
  extends Pick<Session, 'storageTrouble'>, Partial<Pick<Session, 'alive'>> {
  /** True for an app that has not had a session yet. */
  readonly isStarting?: boolean
}

/**
 * A call without a time limit gives up after waiting this long in an outage. It may be the cause: a transaction that awaits it can
 * hold the last connection of a pooler.
 */
export const maxOutageMs = 30_000
const pollMs = 100
const tickMs = 1_000

/** The calls that wait, by their witness. They share one promise, so they continue in their order. */
const gates = new WeakMap<
  StorageWitness,
  { readonly opened: Promise<void>; waitingCount: number }
>()

/** A session that has ended would never hear of the outage's end. */
export function isInOutage(witness: StorageWitness): boolean {
  return witness.storageTrouble?.isOutage === true && witness.alive?.aborted !== true
}

/** Returns why work is late during an outage, which then is the cause whatever else is known; otherwise `undefined`. */
export function outageReason(witness: StorageWitness): string | undefined {
  const cause = isInOutage(witness) ? witness.storageTrouble?.cause : undefined
  return cause && `it continues when the shared storage is back. The service ${cause}`
}

/** Returns true if a write must first await `outageEnd`. */
export function mustAwaitStorage(witness: StorageWitness): boolean {
  return isInOutage(witness) || gates.has(witness)
}

/** Resolves when the outage has ended. Rejects with the reason of the signal if that aborts first. */
export async function outageEnd(
  witness: StorageWitness,
  clock: Clock,
  signal: Abortable,
): Promise<void> {
  const gate = gates.get(witness) ?? { opened: opening(witness, clock), waitingCount: 0 }
  gates.set(witness, gate)
  gate.waitingCount += 1
  await orAborted(gate.opened, signal).finally(() => (gate.waitingCount -= 1))
}

function opening(witness: StorageWitness, clock: Clock): Promise<void> {
  return new Promise((open) => {
    const look = (): void => {
      if (isInOutage(witness) && gates.get(witness)?.waitingCount !== 0)
        return void startTimer(clock, pollMs, look)
      gates.delete(witness)
      open()
    }
    startTimer(clock, pollMs, look)
  })
}

/** The time that one call may still wait in outages. */
export interface OutageBudget {
  leftMs: number
  readonly giveUp: () => void
}

/** The budgets of the calls that wait, by their witness. They share one timer. */
const charges = new WeakMap<StorageWitness, { budgets: TransientSet<OutageBudget>; stop(): void }>()

/** Charges the time of outages to the budget, and gives up when that is spent. Returns a function that ends this, to be called once. */
export function chargeOutages(
  witness: StorageWitness,
  clock: Clock,
  budget: OutageBudget,
): () => void {
  const charge = charges.get(witness) ?? beginCharge(witness, clock)
  charge.budgets.add(budget)
  return () => {
    charge.budgets.delete(budget)
    if (charge.budgets.size === 0) charge.stop()
  }
}

function beginCharge(witness: StorageWitness, clock: Clock) {
  const budgets = new TransientSet<OutageBudget>()
  const tick = (): void => {
    cancel = startTimer(clock, tickMs, tick)
    for (const budget of isInOutage(witness) ? [...budgets] : []) {
      budget.leftMs -= tickMs
      if (budget.leftMs < 0) budget.giveUp()
    }
  }
  let cancel = startTimer(clock, tickMs, tick)
  const stop = (): void => {
    cancel()
    charges.delete(witness)
  }
  const charge = { budgets, stop }
  charges.set(witness, charge)
  return charge
}
