/**
 * Recognizes the contenders of a lock by the names of their znodes: those of this package, of Curator and of kazoo. The
 * patterns are stricter than those in lock/layout.ts, because they are applied to arbitrary znodes, not only to known
 * lock queues.
 */
import type { Layout } from '../lock/layout.ts'

/** What a contender wants. `write` is also the kind of every contender of a plain lock. */
export type ContenderSide = 'read' | 'write' | 'permit' | 'leader'

/** What the name of a znode says. */
export interface RecognizedName {
  readonly layout: Layout
  readonly side: ContenderSide
}

const uuid = '[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}'
const patterns: readonly (readonly [Layout, RegExp])[] = [
  ['native', /^(lock|read|permit|leader)-[0-9a-f]{32}--?\d{9,10}$/],
  ['curator', new RegExp(`^_c_${uuid}-(lock-|latch-|__READ__|__WRIT__)-?\\d{9,10}$`)],
  ['kazoo', /^[0-9a-f]{32}(__lock__|__rlock__)-?\d{9,10}$/],
]
const sides: Readonly<Record<string, ContenderSide>> = {
  read: 'read',
  __READ__: 'read',
  __rlock__: 'read',
  permit: 'permit',
  leader: 'leader',
  'latch-': 'leader',
}

/** Returns what the name of an ephemeral znode says; `undefined` if it is no contender. */
export function recognize(name: string): RecognizedName | undefined {
  for (const [layout, pattern] of patterns) {
    const [, word] = pattern.exec(name) ?? []
    if (word === undefined) continue
    return { layout, side: sides[word] ?? 'write' }
  }
  return undefined
}
