/** What every peer, app and client knows while commits wait for the shared storage. formation/archive/saving/outage.ts decides it. */

export interface StorageTrouble {
  /** A phrase about the service, such as "cannot use URL: connection refused". */
  readonly cause: string
  /** True once the trouble has lasted so long that a call should not expect an answer. */
  readonly isOutage: boolean
  /** True in an outage once the leader's lease has ended, so that no read can be confirmed. */
  readonly stopsReads: boolean
}

const endings = { writes: '; writes wait', all: '; reads and writes wait' }

/** Returns the form in which it travels: one sentence, whose ending says what waits. */
export function formatTrouble(trouble: StorageTrouble, maxLength = Infinity): string {
  const ending = !trouble.isOutage ? '' : trouble.stopsReads ? endings.all : endings.writes
  return trouble.cause.slice(0, maxLength - ending.length) + ending
}

export function parseTrouble(text: string): StorageTrouble {
  const ending = Object.values(endings).find((one) => text.endsWith(one)) ?? ''
  const cause = text.slice(0, text.length - ending.length)
  return { cause, isOutage: ending !== '', stopsReads: ending === endings.all }
}
