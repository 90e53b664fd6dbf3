/**
 * Checks the arguments of a session's calls before anything is sent. So a call that fails here was certainly
 * not applied. This is also where the application's data is copied, exactly once.
 */
import { TextEncoder } from 'node:util'
import {
  allPermissions,
  anyVersion,
  CoordinationError,
  copyOfData,
  isBytes,
  maxTtlMs,
  validatePath,
  show,
  showType,
  type AclEntry,
  type CreateMode,
  type Limits,
} from '@conclave/core/internal'
import type { AclLine, Bytes, Consistency, Depth, Guard } from '@conclave/core'
import {
  badOption,
  callKeys,
  checkCallOptions,
  durationOption,
  flagOption,
  readKeys,
  refuseUnknownKeys,
  requireBag,
  wordOption,
  type Bag,
} from '@conclave/runtime'

const utf8 = new TextEncoder()

/** Throws if the path is invalid or too long. With `sequential`, ten digits will follow it. */
export function checkPath(path: unknown, limits: Limits, sequential = false): string {
  if (typeof path !== 'string') {
    const message = `path is ${show(path)}: expected a string like "/app/config"`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  validatePath(path, sequential)
  if (path.length > limits.maxPathLength) {
    const length = String(path.length)
    throw new CoordinationError(
      'LIMIT_EXCEEDED',
      `the path has ${length} characters, and limits.maxPathLength is ${String(limits.maxPathLength)}: use shorter names`,
      { path },
    )
  }
  return path
}

/** Checks a list of paths and its length. Returns a copy. */
export function checkPaths(paths: unknown, limits: Limits): readonly string[] {
  if (!Array.isArray(paths)) {
    const message = `paths is ${show(paths)}: expected a list of paths`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  const { maxOperations } = limits
  if (paths.length > maxOperations) {
    const message = `there are ${String(paths.length)} paths, and limits.maxOperations is ${String(maxOperations)}: read fewer at a time, or scan`
    throw new CoordinationError('LIMIT_EXCEEDED', message)
  }
  return paths.map((path: unknown) => checkPath(path, limits))
}

/** Returns a copy of the data as bytes. `undefined` becomes `null`, which means no data. */
export function copyData(data: Bytes | undefined, path: string, limits: Limits): Uint8Array | null {
  if (data === undefined) return null
  const bytes = toBytes(data, path)
  if (bytes.length <= limits.maxDataBytes) return bytes
  throw new CoordinationError(
    'LIMIT_EXCEEDED',
    `the data for ${path} has ${String(bytes.length)} bytes, and limits.maxDataBytes is ${String(limits.maxDataBytes)}: store it elsewhere, and write its address here`,
    { path },
  )
}

/** Requires data for a `set`, so that a forgotten argument does not delete the data of a znode. */
export function requireData(data: Bytes | undefined, path: string): Bytes {
  if (data !== undefined) return data
  const message = `the data for ${path} is undefined: expected a string or a Uint8Array, '' for none`
  throw new CoordinationError('BAD_ARGUMENT', message, { path })
}

/**
 * Encodes a short ASCII string, such as the id in a lock's znode, much faster than `TextEncoder`; otherwise
 * `undefined`.
 */
function shortAscii(text: string): Uint8Array | undefined {
  if (text.length > 64) return undefined
  const bytes = new Uint8Array(text.length)
  for (let index = 0; index < text.length; index += 1) {
    const unit = text.charCodeAt(index)
    if (unit > 0x7f) return undefined
    bytes[index] = unit
  }
  return bytes
}

function toBytes(data: unknown, path: string): Uint8Array {
  if (typeof data === 'string') {
    if (data.isWellFormed()) return shortAscii(data) ?? utf8.encode(data)
    const message = `the data for ${path} is text with half a surrogate pair: cut text between characters, not within an emoji, or pass bytes`
    throw new CoordinationError('BAD_ARGUMENT', message, { path })
  }
  if (isBytes(data)) return copyOfData(data)
  const message = `the data for ${path} is ${show(data)}: expected a string or a Uint8Array`
  throw new CoordinationError('BAD_ARGUMENT', message, { path })
}

/** Checks the expected version of a znode. `undefined` becomes -1, which matches any version. */
export function checkVersion(version: unknown, path: string): number {
  if (version === undefined) return anyVersion
  // Versions are int32 and wrap around, so negative ones are valid too.
  if (Number.isInteger(version) && (version as number) === ((version as number) | 0)) {
    return version as number
  }
  const message = `the version for ${path} is ${show(version)}: expected a stat's version, or leave it out`
  throw new CoordinationError('BAD_ARGUMENT', message, { path })
}

/** Checks the expected version of an operation in a transaction: a number, or `{ version }`. */
export function checkExpected(expected: unknown, path: string): number {
  if (typeof expected !== 'object' || expected === null) return checkVersion(expected, path)
  const bag = requireBag(expected, 'the last argument')
  refuseUnknownKeys(bag, ['version'])
  return checkVersion(bag['version'], path)
}

/** Returns the path and version that prove an ownership. Without the version, a later owner's znode would pass too. */
export function checkGuard(owner: unknown): Guard['proof'] {
  const { proof } = (owner ?? {}) as Partial<Guard>
  if (typeof proof?.path === 'string' && typeof proof.version === 'number') return proof
  const message = `guard() got ${show(owner)}: expected the owner that a recipe gave to your function`
  throw new CoordinationError('BAD_ARGUMENT', message)
}

/** Checks the arguments of a read. Returns its consistency. */
export function checkRead(path: string, options: unknown, limits: Limits): Consistency {
  const bag = checkCallOptions(options, readKeys)
  const consistency = wordOption(bag['read'], 'read', ['local', 'linearizable'])
  checkPath(path, limits)
  return consistency ?? 'local'
}

export const scanKeys = ['depth', ...readKeys]
export const setKeys = ['version', ...callKeys]
export const deleteKeys = ['version', 'recursive', ...callKeys]
const createFlags = ['mode', 'sequential', 'acl']
export const createKeys = [...createFlags, 'parents', ...callKeys]

/** The letter of each permission, indexed by its bit. */
const letters = ['r', 'w', 'c', 'd', 'a']

/** Converts an ACL to the internal form. The leader checks its schemes and ids. */
export function checkAcl(acl: unknown): readonly AclEntry[] {
  if (!Array.isArray(acl)) {
    // Show only the type: a string in ZooKeeper's notation, `auth:user:password:rw`, contains a password.
    const message = `acl is ${showType(acl)}: expected an array of { permissions, scheme, id }`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  return acl.map((line: unknown) => {
    const { permissions, scheme, id } = requireBag(line, 'a line of acl') as Partial<AclLine>
    if (typeof scheme !== 'string' || typeof id !== 'string') {
      throw badAcl(line, 'expected scheme and id as strings')
    }
    if (!scheme.isWellFormed() || !id.isWellFormed())
      throw loneSurrogateError(id.isWellFormed() ? scheme : id)
    return { permissions: bitsOf(permissions), scheme, id }
  })
}

/** Converts an ACL to the form that applications see. */
export function publicAcl(acl: readonly AclEntry[]): AclLine[] {
  return acl.map(({ permissions, scheme, id }) => {
    const allowed = letters.filter((_, bit) => (permissions & (1 << bit)) !== 0)
    return { permissions: allowed.join(''), scheme, id }
  })
}

function bitsOf(permissions: unknown): number {
  if (permissions === 'all') return allPermissions
  const isText = typeof permissions === 'string' && permissions !== ''
  if (!isText || Array.from(permissions).some((letter) => !letters.includes(letter))) {
    throw badAcl(permissions, `expected permissions as letters of "${letters.join('')}", or "all"`)
  }
  return Array.from(permissions).reduce((bits, one) => bits | (1 << letters.indexOf(one)), 0)
}

/** Returns the error for a lone surrogate. It has no UTF-8 form, so the stored and replicated text would differ. */
function loneSurrogateError(text: string): CoordinationError {
  const shown = JSON.stringify(text.slice(0, 200))
  const message = `acl has the text ${shown} with half a surrogate pair: cut text between characters, not within an emoji`
  return new CoordinationError('INVALID_ACL', message)
}

function badAcl(given: unknown, advice: string): CoordinationError {
  return new CoordinationError('BAD_ARGUMENT', `acl has ${show(given)}: ${advice}`)
}

/** Checks the option `depth` of a watch or scan. */
export function depthOf(word: unknown): Depth | undefined {
  return wordOption(word, 'depth', ['node', 'children', 'subtree'])
}

/** The checked options of a `create`. */
export interface CreateShape {
  readonly mode: CreateMode
  readonly sequential: boolean
  /** `null` for the default ACL, which allows everything to everyone. */
  readonly acl: readonly AclEntry[] | null
}

/** Checks the options of a `create` in a transaction, which has neither `parents` nor call options. */
export function checkCreateShape(options: unknown): CreateShape {
  if (options === undefined) return { mode: 'persistent', sequential: false, acl: null }
  const bag = requireBag(options, 'the last argument')
  refuseUnknownKeys(bag, createFlags)
  return createShapeOf(bag)
}

/** Checks the option `mode`: a word, `{ ttlMs }` or `undefined`. */
function modeOption(mode: unknown): CreateMode | undefined {
  if (typeof mode !== 'object' || mode === null) {
    if (mode === undefined || words.includes(mode as never)) return mode as CreateMode | undefined
    const shown = words.map((word) => `'${word}'`).join(', ')
    throw badOption('mode', mode, `expected ${shown} or { ttlMs }`)
  }
  const bag = requireBag(mode, 'option mode')
  refuseUnknownKeys(bag, ['ttlMs'], 'mode.')
  if (bag['ttlMs'] === Infinity) return 'persistent'
  return { ttlMs: durationOption(bag['ttlMs'], 'mode.ttlMs', 1, maxTtlMs) }
}

const words: readonly (CreateMode & string)[] = ['persistent', 'ephemeral', 'container']

/** Checks the options that every `create` has, and fills in the defaults. */
export function createShapeOf(bag: Bag): CreateShape {
  return {
    mode: modeOption(bag['mode']) ?? 'persistent',
    sequential: flagOption(bag['sequential'], 'sequential'),
    acl: bag['acl'] === undefined ? null : checkAcl(bag['acl']),
  }
}
