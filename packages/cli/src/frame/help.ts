/** The help, made from the descriptions of the commands. */
import { flagLines } from '../configuration/usage.ts'
import { commonFlags, usageOf } from './arguments.ts'
import type { Command } from './command.ts'

/** Commands that belong together, in the order of the help. */
export interface CommandGroup {
  readonly title: string
  readonly commands: readonly Command[]
}

/** Returns the help of the whole program. */
export function overview(groups: readonly CommandGroup[]): string {
  const widths = groups.flatMap(({ commands }) => commands.map((one) => usageOf(one).length))
  const width = Math.max(...widths) + 2
  const parts = groups.map(({ title, commands }) => {
    const lines = commands.map((one) => `  ${usageOf(one).padEnd(width)}${one.about}\n`)
    return `\n${title}\n${lines.join('')}`
  })
  return `conclave [--to HOST:PORT,…] [--json] COMMAND

Shows and changes the data of an ensemble, and runs its peers. It works with Apache ZooKeeper, too.
${parts.join('')}
Flags of all commands but serve
${flagLines(commonFlags)}
With --to s3://bucket/shop, postgres://user@host/shop, dns://name:7000 or the address of a replica, set the variable SECRET to the
secret of the replicas. A database's password can be in the URL, in PGPASSWORD, or in the file that the URL's
conclave.passwordFile names.
Exit codes: 0 done, 1 refused or not healthy, 2 wrong usage, 3 nobody answered in time, 4 outcome unknown.
conclave help COMMAND shows its flags, and examples.
`
}

/** Returns the help of one command. */
export function helpOf(command: Command): string {
  const { about, details, flags, examples, help } = command
  if (help !== undefined) return help
  const own = Object.keys(flags).length === 0 ? '' : `\n${flagLines(flags)}`
  const more = details === undefined ? '' : `\n${details}\n`
  const lines = examples.map((line) => `  conclave ${line}\n`).join('')
  const all = Object.keys(commonFlags)
    .filter((name) => !(name in flags))
    .map((name) => `--${name}`)
  const others = `\nAlso ${all.join(', ')}:\nsee conclave help.\n`
  return `conclave ${usageOf(command)}\n\n${about}.\n${more}${own}${others}\nExamples\n${lines}`
}
