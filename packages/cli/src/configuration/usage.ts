/** Usage errors, "did you mean" suggestions and flag help. Loads little, so that help starts quickly. */
import { editDistance } from 'conclave/internal-text'
import { withoutPassword } from './place-url.ts'

/** A flag or a line of a file is invalid. The message says what, where and how to fix it. */
export class UsageError extends Error {
  override readonly name = 'UsageError'

  /** Many messages repeat an argument, which may be a misplaced URL. With `isMasked`, the message's URLs stay whole. */
  constructor(message: string, options?: ErrorOptions & { readonly isMasked?: boolean }) {
    super(options?.isMasked === true ? message : withoutPassword(message), options)
  }
}

export function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

/** Returns `; did you mean …?`, or nothing if no known word is similar. */
export function suggestion(word: string, known: readonly string[], prefix = ''): string {
  const most = word.length < 4 ? 1 : 2
  const [best] = known
    .map((one) => ({ one, distance: editDistance(word.slice(0, 40), one) }))
    .filter(({ distance }) => distance <= most)
    .sort((a, b) => a.distance - b.distance)
  return best === undefined ? '' : `; did you mean ${prefix}${best.one}?`
}

export interface FlagsOf {
  readonly command: string
  readonly flags: Readonly<Record<string, { readonly value?: string; readonly about: string }>>
  /** True if everything after `--` is a program. */
  readonly runsProgram?: boolean
}

/** Converts an error from `parseArgs`, worded for developers, into a `UsageError` for users. */
export function flagFault(error: unknown, { command, ...rest }: FlagsOf): UsageError {
  const message = reasonOf(error)
  const [, extra] = /^Unexpected argument '(.*)'/s.exec(message) ?? []
  const what =
    extra === undefined ? faultIn(message, rest) : `unexpected argument ${extra} for ${command}`
  return new UsageError(`${what}\nconclave help ${command} lists all flags`)
}

/** Explains what is wrong with the flag that `message` quotes: a missing value, an extra value, or an unknown name. */
function faultIn(message: string, { flags, runsProgram }: Omit<FlagsOf, 'command'>): string {
  const [, name = ''] = /^[^']*'(-[^' ]*)/.exec(message) ?? []
  const flag = flags[name.slice(2)]
  if (flag?.value !== undefined) return `${name} needs a value: ${name}=${flag.value}`
  if (flag !== undefined) return `${name} takes no value`
  const similar = suggestion(name.slice(2), Object.keys(flags), '--')
  const isValue = similar === '' && runsProgram === false
  return `unknown flag ${name}${similar}${isValue ? '; if it is no flag, write -- before it' : ''}`
}

/** Returns a line for each flag: how it is typed, and what it is for. */
export function flagLines(
  flags: Readonly<Record<string, { readonly value?: string; readonly about: string }>>,
): string {
  const shown = Object.entries(flags).map(([name, { value, about }]) => {
    return [value === undefined ? `--${name}` : `--${name} ${value}`, about] as const
  })
  const width = Math.max(...shown.map(([usage]) => usage.length)) + 2
  return shown.map(([usage, about]) => `  ${usage.padEnd(width)}${about}\n`).join('')
}

/** Parses a time in seconds, such as `0.5`, and returns it in ms. Throws a `UsageError`. */
export function secondsFlag(text: string, flag: string): number {
  const ms = Math.round(Number(text) * 1_000)
  if (/^\d*\.?\d+$/.test(text) && ms > 0 && ms < 2 ** 31) return ms
  throw new UsageError(`${flag} is ${text}: expected a time in seconds above 0, like 10 or 0.5`)
}
