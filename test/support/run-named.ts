/** The entry of an npm script that stands for several programs: `npm run SCRIPT -- NAME [arguments]`. */
import { writeSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { root } from './source-files.ts'

export type NamedPrograms = Readonly<Record<string, readonly [path: string, about: string]>>

/** Runs the named program as if it had been started with the other arguments. Lists all names if there is no such program. */
export async function runNamed(script: string, programs: NamedPrograms): Promise<void> {
  const [name = '', ...rest] = process.argv.slice(2)
  if (!Object.hasOwn(programs, name)) {
    const rows = Object.entries(programs).map(([one, [, about]]) => `  ${one.padEnd(14)} ${about}`)
    const usage = `npm run ${script} -- NAME [arguments], where NAME is one of:`
    if (name !== '' && name !== '--help') writeSync(2, `There is no ${script} ${name}.\n`)
    writeSync(2, `${[usage, ...rows].join('\n')}\n`)
    process.exit(2)
  }
  const file = `${root}/${programs[name]![0]}`
  // Some programs start their own command line again, in a new network namespace.
  process.argv = [process.execPath, file, ...rest]
  await import(pathToFileURL(file).href)
}
