/** The format of the messages in which the processes of a rate limiter with `exact: false` share their usage. */

/** The changes of one key since the sender's last message. */
export type Delta = [
  name: string,
  limit: number,
  perMs: number,
  /** Refunds of takes that were already published. `Infinity` is a reset. */
  returned: number,
  /** Two numbers for each take (use of quota): the time until it leaves the window, and its cost. */
  takes: number[],
  /** Keeps the format of stored messages. Not read. */
  unused: boolean,
  /** Only for a fixed window: 0, or the sender's count if the sender has extended the window. */
  windowHits?: number,
]

/** One message of the topic. `sentMs` is on the leader's clock. */
export type Message = [
  sender: string,
  number: number,
  sentMs: number,
  /** Keeps the format of stored messages. Not read. */
  unused: number,
  deltas: Delta[],
]

/** Returns an upper estimate of the size of a delta in MessagePack. */
export function bytesOf([name, , , , takes]: Delta): number {
  return 24 + name.length + 5 * takes.length
}

/** Returns the sum of a delta's takes. */
export function costOf([, , , , takes]: Delta): number {
  return takes.reduce((sum, one, at) => (at % 2 === 1 ? sum + one : sum), 0)
}

/** Returns the deltas of the first items, as many as fit into `maxBytes`. */
export function deltasWithin<T>(
  maxBytes: number,
  items: T[],
  deltaOf: (item: T) => Delta,
): Delta[] {
  const all: Delta[] = []
  let bytes = 0
  for (const item of items) {
    const delta = deltaOf(item)
    if ((bytes += bytesOf(delta)) > maxBytes) break
    all.push(delta)
  }
  return all
}

/** Validates a message: anybody can publish to the topic, and a later version may use another format. */
export function isMessage(value: unknown): value is Message {
  if (!Array.isArray(value)) return false
  const [sender, number, sentMs, , deltas] = value as unknown[]
  const hasHead = typeof sender === 'string' && isCount(number) && Number.isFinite(sentMs)
  return hasHead && Array.isArray(deltas) && deltas.every(isDelta)
}

export function isDelta(value: unknown): boolean {
  if (!Array.isArray(value)) return false
  const [name, limit, perMs, returned, takes] = value as unknown[]
  const hasHead = typeof name === 'string' && isCount(limit) && isCount(perMs)
  const isReturn = returned === 0 || returned === Infinity || isCount(returned)
  return hasHead && isReturn && Array.isArray(takes) && takes.every(isCount)
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) > 0
}
