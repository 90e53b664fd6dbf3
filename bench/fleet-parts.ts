/** The frame of the benchmarks whose replicas run in network namespaces. */
import { isolate } from '../test/system/acceptance/harness/subnet.ts'
import { environment } from './harness.ts'

/** Runs the parts that the command line names, or all. Every flag must be a positive number. */
export async function runParts(
  parts: Readonly<Record<string, () => Promise<void>>>,
  named: readonly string[],
  flags: Readonly<Record<string, string>>,
): Promise<void> {
  for (const [name, text] of Object.entries(flags))
    if (!/^[1-9]\d*$/.test(text)) throw new Error(`--${name} is ${text}: expected a number from 1`)
  const unknown = named.find((name) => !Object.hasOwn(parts, name))
  if (unknown !== undefined)
    throw new Error(`no part ${unknown}; there are ${Object.keys(parts).join(', ')}`)
  isolate()
  console.log(Object.values(environment()).join('; '))
  for (const [name, part] of Object.entries(parts)) {
    if (named.length === 0 || named.includes(name)) await part()
  }
}
