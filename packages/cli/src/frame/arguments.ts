/** Parses and validates a command's arguments against its definition. */
import { parseArgs } from 'node:util'
import { flagFault, UsageError } from '../configuration/usage.ts'
import type { Command, Flag, Flags, FlagValues } from './command.ts'

/** The flags of every command that connects to an ensemble. They may also precede the command name. */
export const commonFlags = {
  to: {
    value: 'HOST:PORT,…/PATH',
    about:
      'the servers, and the path that becomes /, or a service’s ENSEMBLE; default: CONCLAVE_TO, the peer in ./.conclave, or 127.0.0.1:2181',
  },
  dir: {
    value: 'DIRECTORY',
    about: 'instead of --to: the data directory of a peer on this machine, which needs no port',
  },
  json: { about: 'print JSON: one document, or one line for each of several' },
  timeout: { value: 'SECONDS', about: 'abort if nobody answers for so long; default: 10' },
  'jaas-file': { value: 'FILE', about: 'authenticate by SASL: a JAAS file with a section Client' },
  'auth-file': { value: 'FILE', about: 'a file with user:password, for access control lists' },
  'tls-ca': {
    value: 'FILE',
    about: 'use TLS; the authority that signed the servers’ certificates',
  },
  'tls-cert': { value: 'FILE', about: 'the certificate of this client, in PEM' },
  'tls-key': { value: 'FILE', about: 'the key of that certificate' },
  'tls-servername': {
    value: 'NAME',
    about: 'with a service’s ENSEMBLE: the name in the certificates of the replicas',
  },
  help: { about: 'show the help of the command' },
} as const satisfies Flags

export interface GivenArguments {
  readonly values: readonly string[]
  readonly flags: FlagValues<Flags>
  readonly common: FlagValues<typeof commonFlags>
  readonly program: readonly string[]
}

/** Separates the command from the other arguments. Common flags may stand before it. */
export function splitCommand(args: readonly string[]): {
  readonly name: string | undefined
  readonly rest: readonly string[]
} {
  let index = 0
  while (args[index]?.startsWith('-') === true) {
    const flag = (commonFlags as Flags)[args[index]?.slice(2) ?? '']
    index += flag?.value === undefined ? 1 : 2
  }
  return { name: args[index], rest: [...args.slice(0, index), ...args.slice(index + 1)] }
}

/** Parses the arguments after the name of the command. Throws a `UsageError`. */
export function parseArguments(command: Command, args: readonly string[]): GivenArguments {
  const split = command.program === undefined ? -1 : args.indexOf('--')
  const own = split < 0 ? args : args.slice(0, split)
  const program = split < 0 ? [] : args.slice(split + 1)
  const known: Flags = { ...commonFlags, ...command.flags }
  const { values, positionals } = parsed(command, own, known)
  const flags = Object.fromEntries(
    Object.entries(known).map(([name, { value }]) => [
      name,
      values[name] ?? (value === undefined ? false : undefined),
    ]),
  ) as FlagValues<Flags> & FlagValues<typeof commonFlags>
  const given = { values: positionals, flags, common: flags, program }
  if (!flags.help) checkCount(command, given)
  return given
}

function parsed(command: Command, args: readonly string[], known: Flags) {
  const typeOf = ({ value }: Flag) =>
    ({ type: value === undefined ? 'boolean' : 'string' }) as const
  const options = Object.fromEntries(
    Object.entries(known).map(([name, flag]) => [name, typeOf(flag)]),
  )
  try {
    const end = args.includes('--') ? args.indexOf('--') : args.length
    const given = args.map((one, index) => (one === '-h' && index < end ? '--help' : one))
    return parseArgs({ args: given, options, allowPositionals: true })
  } catch (error) {
    const runsProgram = command.program !== undefined
    throw flagFault(error, { command: command.name, flags: known, runsProgram })
  }
}

function checkCount(command: Command, { values, program }: Omit<GivenArguments, 'common'>): void {
  const [least, most] = countIn(command.form)
  const usage = `usage: conclave ${usageOf(command)}`
  if (values.length < least) throw new UsageError(`${command.name} needs more; ${usage}`)
  const extra = values[most]
  if (extra !== undefined)
    throw new UsageError(`unexpected argument ${extra} for ${command.name}; ${usage}`)
  if (command.program === 'required' && program.length === 0) {
    throw new UsageError(`${command.name} needs a program after --; ${usage}`)
  }
}

/** Derives the minimum and maximum argument count from a usage string: `PATH [VALUE]` gives 1 and 2. */
function countIn(form: string): readonly [least: number, most: number] {
  const [places = ''] = form.split('--')
  const optional = places.match(/\[[^\]]*\]/g) ?? []
  const needed = places.replace(/\[[^\]]*\]/g, '').match(/\S+/g) ?? []
  return [needed.length, form.includes('…') ? Infinity : needed.length + optional.length]
}

/** Returns a command as it is typed: `lock PATH -- PROGRAM …`. */
export function usageOf({ name, form, program }: Command): string {
  const parts = { required: '-- PROGRAM …', optional: '[-- PROGRAM …]', none: '' }
  return [name, form, parts[program ?? 'none']].filter((part) => part !== '').join(' ')
}

/** Parses an integer flag with the minimum `least`. Throws a `UsageError`. */
export function wholeNumber(text: string | undefined, flag: string, least = 0): number | undefined {
  if (text === undefined) return undefined
  const number = Number(text)
  if (/^\d+$/.test(text) && number >= least && Number.isSafeInteger(number)) return number
  throw new UsageError(`${flag} is ${text}: expected a whole number from ${String(least)}`)
}
