/**
 * What calls do during an outage of the shared storage. Those with a short default limit fail at once (call-timeouts.ts). The others
 * wait here, before the log, so that a call which gives up has had no effect.
 */
import type { Session } from '@conclave/core'
import { orAborted, type Abortable } from '../abort-signals.ts'
import { startTimer, type Clock } from '../clock.ts'

/** What knows of trouble with the shared storage: a session, or a provider of sessions. */
export type StorageWitness = Pick<Session, 'storageTrouble'> & Partial<Pick<Session, 'alive'>>

/**
 * A call without a time limit gives up after waiting this long in an outage. It may be the cause: a transaction that awaits it can
 * hold the last connection of a pooler.
 */
export const maxOutageMs = 30_000
const pollMs = 100

/** The calls that wait, by their witness. They share one promise, so they continue in their order. */
const gates = new WeakMap<
  StorageWitness,
  { readonly opened: Promise<void>; waitingCount: number }
>()

/** A session that has ended would never hear of the outage's end. */
export function isInOutage(witness: StorageWitness): boolean {
  return witness.storageTrouble?.isOutage === true && witness.alive?.aborted !== true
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
