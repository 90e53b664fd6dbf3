/**
 * The keys that seal the rows of an app. They are in its tree, so a log of SQL shows no job, and another service that is given a
 * dump of the database runs none.
 *
 * A service that adopts the data of another gets its keys too. So each key lists the fingerprints of its service's secrets, and a process
 * that finds none of its own makes a new key. The earlier ones then open only rows that were inserted at the origin of that moment. Those
 * are its own, if it has adopted its data in place, as after the loss of a secret.
 */
import { randomBytes } from 'node:crypto'
import type { Labels } from './outbox-table.ts'

export interface OutboxKey {
  /** Names the key in the labels of rows. */
  readonly id: string
  /** 256 bits, in base64. */
  readonly secret: string
  /** Those of the processes that have used it. A rotation adds the new secret's, while processes have both. */
  readonly fingerprints: readonly string[]
  /** Set once a later key has replaced it. */
  readonly onlyAt?: string | undefined
}

/** The last key seals new rows. */
export type OutboxKeys = readonly OutboxKey[]

/** Returns true if a process with these fingerprints may use the keys. A service without a secret cannot be told from another. */
export function areOwn(keys: OutboxKeys, own: readonly string[]): boolean {
  return keys.some((key) => isOwn(key, own))
}

/** Returns the keys as a process with these fingerprints stores them. */
export function ownKeysOf(keys: OutboxKeys, own: readonly string[], origin: string): OutboxKeys {
  if (areOwn(keys, own)) {
    const extended = (key: OutboxKey): string[] => [...new Set([...key.fingerprints, ...own])]
    return keys.map((key) => (isOwn(key, own) ? { ...key, fingerprints: extended(key) } : key))
  }
  const key = { id: randomBytes(8).toHex(), secret: randomBytes(32).toBase64(), fingerprints: own }
  return [...keys.map((earlier) => ({ ...earlier, onlyAt: earlier.onlyAt ?? origin })), key]
}

function isOwn({ fingerprints }: OutboxKey, own: readonly string[]): boolean {
  return (
    own.length === 0 || fingerprints.length === 0 || own.some((one) => fingerprints.includes(one))
  )
}

/** Returns the label of a row that is sealed with `key`, and inserted at `origin`. */
export function labelOf({ id }: OutboxKey, origin: string): string {
  return `@${id}/${origin};`
}

export function labelsOf(keys: OutboxKeys): Labels {
  return keys.map((key) => (key.onlyAt === undefined ? `@${key.id}/` : labelOf(key, key.onlyAt)))
}

/** Returns the key that opens a row with this label. */
export function keyFor(keys: OutboxKeys, label: string): OutboxKey | undefined {
  return keys[labelsOf(keys).findIndex((own) => label.startsWith(own))]
}
