/**
 * Checks the option `prefix` of a map. `checkCallOptions` cannot: with that key among its known ones, it would refuse
 * an application's context object that has no signal.
 */
import { isRegExp } from 'node:util/types'
import { CoordinationError } from '@conclave/core'
import { badSecretOption, isMisspelling, warnWithoutCode } from '@conclave/runtime'

/** What clients of Redis call it. */
const otherNames = ['match', 'MATCH', 'pattern', 'keyPrefix']
const remedy = "to select some keys, write { prefix: 'user:' }"
const warned = new Set<string>()

/** Returns the prefix, or `''` for all keys. Warns, once for each name, of an option that seems to mean it. */
export function prefixOf(options: { readonly prefix?: unknown } | undefined, what: string): string {
  if (typeof options === 'string')
    throw new CoordinationError('BAD_OPTION', `${what} got a string: expected an object; ${remedy}`)
  const prefix = options?.prefix
  if (typeof prefix === 'string') return prefix
  if (prefix !== undefined) throw badSecretOption('prefix', prefix, 'expected a string')
  const key = Object.keys(options ?? {}).find(isMistaken)
  const mistaken = isRegExp(options) ? 'a regular expression' : key && `the option ${key}`
  if (mistaken !== undefined && !warned.has(mistaken)) {
    warned.add(mistaken)
    const message = `${what} ignores ${mistaken}, so it takes all keys; ${remedy}`
    warnWithoutCode('ignored-arguments', message)
  }
  return ''
}

/** Throws `BAD_OPTION` for a regular expression, which would pass for options that select all keys. */
export function refusePattern(options: unknown, what: string): void {
  if (isRegExp(options))
    throw new CoordinationError('BAD_OPTION', `${what} takes no regular expression; ${remedy}`)
}

function isMistaken(key: string): boolean {
  return otherNames.includes(key) || (key !== 'prefix' && isMisspelling(key, 'prefix'))
}
