/**
 * The keys that seal the rows of an app. They are in its tree, so a log of SQL shows no job, and another service that is given a
 * dump of the database runs none.
 *
 * A service that adopts the data of another gets its keys too. So it makes a new key, and the earlier ones then open only rows that
 * were inserted at the origin of that moment. Those are its own, if it has adopted its data in place, as for a new schema.
 */
import { randomBytes } from 'node:crypto'
import type { Labels } from './outbox-table.ts'

export interface OutboxKey {
  /** Names the key in the labels of rows. */
  readonly id: string
  /** 256 bits, in base64. */
  readonly secret: string
  /** The setting `adopt` of the process that has made it. */
  readonly adoption?: string | undefined
  /** Set once a later key has replaced it. */
  readonly onlyAt?: string | undefined
}

/** The last key seals new rows. */
export type OutboxKeys = readonly OutboxKey[]

/** Returns true if a process with this setting `adopt` may use the keys. */
export function areOwn(keys: OutboxKeys, adoption: string | undefined): boolean {
  return keys.some((key) => adoption === undefined || key.adoption === adoption)
}

/** Returns the keys with a new last one. */
export function withNewKey(
  keys: OutboxKeys,
  origin: string,
  adoption: string | undefined,
): OutboxKeys {
  const key = { id: randomBytes(8).toHex(), secret: randomBytes(32).toBase64(), adoption }
  return [...keys.map((earlier) => ({ onlyAt: origin, ...earlier })), key]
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
