/** What is wrong with the flags of a command, in a few words. Node's own messages are for the authors of a program. */
import { suggestion } from './suggestion.ts'
import { reasonOf, UsageError } from './usage-error.ts'

export interface FlagsOf {
  readonly command: string
  readonly flags: Readonly<Record<string, { readonly value?: string; readonly about: string }>>
  /** True if everything after `--` is a program. */
  readonly runsProgram?: boolean
}

/** Returns the error for one of `parseArgs`. */
export function flagFault(error: unknown, { command, ...rest }: FlagsOf): UsageError {
  const message = reasonOf(error)
  const [, extra] = /^Unexpected argument '(.*)'/s.exec(message) ?? []
  const what =
    extra === undefined ? faultIn(message, rest) : `unexpected argument ${extra} for ${command}`
  return new UsageError(`${what}\nconclave help ${command} lists all flags`)
}

function faultIn(message: string, { flags, runsProgram }: Omit<FlagsOf, 'command'>): string {
  const [, name = ''] = /^[^']*'(-[^' ]*)/.exec(message) ?? []
  const flag = flags[name.slice(2)]
  if (flag?.value !== undefined) return `${name} needs a value: ${name}=${flag.value}`
  if (flag !== undefined) return `${name} takes no value`
  const similar = suggestion(name.slice(2), Object.keys(flags), '--')
  const isValue = similar === '' && runsProgram === false
  return `unknown flag ${name}${similar}${isValue ? '; if it is no flag, write -- before it' : ''}`
}
