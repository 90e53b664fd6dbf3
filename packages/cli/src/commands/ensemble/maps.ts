/** `conclave maps`: lists the maps of services and their keys, and gets, sets and deletes decoded values. */
import { isUtf8 } from 'node:buffer'
import { isMisread, misreadAdvice, savedText } from 'conclave/internal-text'
import type { Overview, SharedMap, StoreState } from 'conclave/recipes'
import { suggestion, UsageError } from '../../configuration/usage.ts'
import { wholeNumber } from '../../frame/arguments.ts'
import { defineCommand, type Invocation } from '../../frame/command.ts'
import { creatingSession } from '../../frame/creating-session.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import { shellWord, jsonLine, onOneLine, printable, tableOf } from '../../text/printable.ts'
import { withAclOf } from '../owners/app-path.ts'
import { valueFrom } from '../znodes/value-argument.ts'
import { pathFrom } from '../znodes/walk-flags.ts'
import { findItem, incompleteScanSuffix, readOverview } from './read-overview.ts'

const mapFlags = {
  prefix: { value: 'TEXT', about: 'with keys: only those that begin with this text' },
  'ttl-ms': { value: 'N', about: 'with set: the key expires after N ms' },
  acl: { value: 'ACL', about: 'the ACL of the znodes that it creates; default: that of the map' },
} as const

type MapsInvocation = Invocation<typeof mapFlags>

const verbs = new Map([
  ['keys', { form: 'keys MAP', flags: ['prefix'], run: listKeys }],
  ['get', { form: 'get MAP KEY', flags: [], run: get }],
  ['set', { form: 'set MAP KEY JSON', flags: ['ttl-ms', 'acl'], run: set }],
  ['delete', { form: 'delete MAP KEY', flags: ['acl'], run: remove }],
])
const mapKind = { what: 'map', command: 'maps', listOf: mapsIn }
const keysPerWrite = 1_000

export const maps = defineCommand({
  name: 'maps',
  about: 'Lists maps or their keys, and gets, sets or deletes a value',
  form: '[keys|get|set|delete] [MAP] [KEY] [JSON]',
  flags: mapFlags,
  details: `Without a verb, it lists the maps below a path. MAP is the path of a map, or its name if no other map has it.
Values are JSON; - reads one from stdin. get prints binary data in base64, and dates and bigints as text.
set does not know the options of the service's map: without --ttl-ms, a key keeps its expiry, and a new one has none.
The exit code of get and delete is 1 if there is no such key.`,
  examples: [
    'maps',
    'maps keys carts --prefix user:',
    'maps get /shop/maps/carts user:ada',
    `maps set carts user:ada '{"items":[]}' --ttl-ms 60000`,
    'maps delete carts user:ada',
  ],
  isWriting: true,
  async run(invocation) {
    const { values, flags } = invocation
    const [first = '/'] = values
    const verb = first.startsWith('/') ? { form: '/PATH', flags: [], run: list } : verbs.get(first)
    if (verb === undefined) {
      const known = [...verbs.keys()]
      throw new UsageError(
        `write maps /PATH, or maps ${known.join('|')} MAP${suggestion(first, known)}`,
      )
    }
    const allowed: readonly string[] = verb.flags
    for (const name of Object.keys(mapFlags) as (keyof typeof mapFlags)[]) {
      if (flags[name] !== undefined && !allowed.includes(name))
        throw new UsageError(`--${name} does not go with maps ${verb.form}`)
    }
    if (values.length > 0 && values.length !== verb.form.split(' ').length)
      throw new UsageError(`write maps ${verb.form}`)
    return verb.run(invocation)
  },
})

async function list(invocation: MapsInvocation): Promise<undefined> {
  const { values, screen, isJson } = invocation
  const found = await readOverview(invocation, pathFrom(values[0] ?? '/'))
  const all = mapsIn(found)
  const rows = all.map(({ name, keyCount, bytes, path }) =>
    [name, keyCount, bytes, path].map(String),
  )
  if (isJson) await screen.write(all.map(jsonLine).join(''))
  else if (rows.length === 0) screen.note(`no maps${incompleteScanSuffix(found)}`)
  else await screen.write(tableOf(rows, ['MAP', 'KEYS', 'BYTES', 'PATH']))
}

async function listKeys(invocation: MapsInvocation): Promise<undefined> {
  const { flags, limits, screen, isJson } = invocation
  const map = await mapOf(invocation, 'read')
  const keys = (await map.keys({ ...limits, prefix: flags.prefix })).sort()
  const lineOf = (key: string): string => (isJson ? jsonLine({ key }) : `${onOneLine(key)}\n`)
  for (let at = 0; at < keys.length; at += keysPerWrite)
    await screen.write(
      keys
        .slice(at, at + keysPerWrite)
        .map(lineOf)
        .join(''),
    )
}

async function get(invocation: MapsInvocation): Promise<number | undefined> {
  const { values, limits, screen, isJson } = invocation
  const key = values[2] ?? ''
  // Opening has synced, so local reads are current.
  const map = await mapOf(invocation, 'read')
  const [stored, ttlMs] = await Promise.all([map.get(key, limits), map.ttl(key, limits)])
  if (stored === undefined || ttlMs === undefined) return refuseMissing(invocation)
  const value = printable(stored)
  await screen.write(jsonLine(isJson ? { key, value, ttlMs } : value))
  return undefined
}

async function set(invocation: MapsInvocation): Promise<undefined> {
  const { values, flags, limits, screen } = invocation
  const [, , key = '', json] = values
  const ttlMs = wholeNumber(flags['ttl-ms'], '--ttl-ms', 1)
  const value = parseValue(await valueFrom(json, undefined, screen))
  // `set` would make an expiring key, such as a login session, last for ever.
  await (await mapOf(invocation, 'write')).update(key, () => value, { ...limits, ttlMs })
  await confirm(invocation, key, 'set')
}

async function remove(invocation: MapsInvocation): Promise<number | undefined> {
  const key = invocation.values[2] ?? ''
  const map = await mapOf(invocation, 'write')
  if (!(await map.delete(key, invocation.limits))) return refuseMissing(invocation)
  await confirm(invocation, key, 'deleted')
  return undefined
}

/** Opens the map that the second argument names. Its new znodes get its own ACL, or that of `--acl`. */
async function mapOf(invocation: MapsInvocation, access: 'read' | 'write'): Promise<SharedMap> {
  const { values, flags, ensemble, limits } = invocation
  const { path } = await findItem(invocation, values[1] ?? '', mapKind)
  const session = await creatingSession(ensemble, flags.acl)
  const inherits = access === 'write' && flags.acl === undefined
  const { openMap } = await import('conclave/internal')
  return openMap(inherits ? await withAclOf(session, path, limits) : session, path, limits)
}

function mapsIn({ stores }: Overview): StoreState[] {
  return stores.filter(({ kind }) => kind === 'map')
}

function parseValue(bytes: Uint8Array = new Uint8Array()): unknown {
  const text = savedText(bytes)
  // A stored string may really contain U+FFFD.
  if (isMisread(text) && !isUtf8(bytes)) throw new UsageError(`the value ${misreadAdvice}`)
  try {
    return JSON.parse(text)
  } catch {
    throw new UsageError(`the value is not JSON; a string needs its own quotes, as in '"text"'`)
  }
}

function confirm({ screen, isJson }: MapsInvocation, key: string, result: string): Promise<void> {
  return screen.write(isJson ? jsonLine({ key, result }) : `${result} ${onOneLine(key)}\n`)
}

function refuseMissing({ screen, values: [, map = ''] }: MapsInvocation): number {
  screen.note(
    onOneLine(`conclave: there is no such key; conclave maps keys ${shellWord(map)} lists them`),
  )
  return exitCodes.refused
}
