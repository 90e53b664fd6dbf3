/** The form of a sample: one kind of stored data, how a release writes it, and what today's code must find. */
import type { Session } from 'conclave'
import type { App, Clock } from 'conclave/recipes'
import { sleep } from '../../../support/processes/waiting.ts'
import type { Version } from '../../../support/releases.ts'

export interface Context {
  /** The release that writes the data, or has written it. */
  readonly version: Version
  readonly session: Session
  /** The URL of the database, if that is the `ensemble`. */
  readonly databaseUrl: string | undefined
  /** Joins `/shop`. The apps are closed when the sample is done. */
  readonly join: (clock?: Clock) => Promise<App>
  /** Joins this path. The writer never closes that app, so what it holds is in the stored data. */
  readonly joinUntilEnd: (path: string) => Promise<App>
}

/** `Facts` is what only the writer can know, such as a token. It is passed on by structured clone. */
export interface Sample<Facts = unknown> {
  /** The first release that has this kind of data. */
  readonly since: Version
  /** True if it exists only where a database is the `ensemble`. */
  readonly needsDatabase?: boolean
  /** Runs with the sources of the release. So it uses `import()` for an entry that older releases lack. */
  write(context: Context): Promise<Facts>
  /** Runs with today's sources, and throws unless the data is whole and usable. */
  check(context: Context, facts: Facts): Promise<void>
}

/** Lets the compiler infer the facts. */
export function sample<Facts>(one: Sample<Facts>): Sample<Facts> {
  return one
}

/** Values that JSON keeps. */
export const json = {
  text: 'Grüße, 世界 😀 \u0000 "\\',
  numbers: [0, -1, 0.1, 2 ** 53 - 1, 1e300],
  nested: { empty: {}, list: [[], null, true], '': 'no name', type: 'Buffer', data: [1] },
}

/** Values that JSON would change. Since 0.11.0, every recipe but `value` keeps them. */
export const beyondJson = {
  date: new Date(1_700_000_000_123),
  bigints: [-(2n ** 63n), 2n ** 63n - 1n],
  bytes: Buffer.from([0, 128, 255]),
  numbers: [NaN, Infinity, -Infinity],
  absent: undefined,
  texts: ['\ufeffa byte order mark', 'a lone surrogate \ud83d'],
  odd: JSON.parse('{ "__proto__": 1 }') as unknown,
}

export const dayMs = 86_400_000
/** A limiter gives up after 4 s by default, which the samples beside it can take on a busy machine. */
export const patient = { timeoutMs: 60_000 }

/** Returns the first result other than `undefined`. program.ts ends a sample that waits for ever. */
export async function eventually<T>(
  read: () => Promise<T | undefined> | T | undefined,
): Promise<T> {
  for (;;) {
    const found = await read()
    if (found !== undefined) return found
    await sleep(20)
  }
}
