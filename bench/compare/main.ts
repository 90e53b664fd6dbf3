/**
 * Compares Conclave with Apache ZooKeeper and etcd on this machine: `npm run bench:compare`. bench/README.md
 * explains the lines, the options and the output.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { benchDirectory } from '../harness.ts'
import { chartOf } from './report/chart.ts'
import { conclave } from './systems/conclave.ts'
import { withContenders } from './lines/contenders.ts'
import { writeDocuments } from './report/documents.ts'
import { findEtcd } from './systems/etcd.ts'
import { groups } from './lines/all-lines.ts'
import { describeMachine } from './report/machine.ts'
import { compareOptions, type CompareOptions } from './options.ts'
import { joined, type Comparison, type Row } from './report/rows.ts'
import { stub } from './systems/stub.ts'
import { MissingProgram, type System } from './systems/system.ts'
import { headOf, textOf } from './report/table.ts'
import { findZooKeeper } from './systems/zookeeper.ts'

/** Returns the systems that can be started here, and says why one is left out. */
async function findSystems(): Promise<readonly System[]> {
  const found: System[] = [conclave]
  for (const [name, find] of [
    ['ZooKeeper', findZooKeeper],
    ['etcd', findEtcd],
  ] as const) {
    try {
      found.push(await find())
    } catch (error) {
      if (!(error instanceof MissingProgram)) throw error
      console.log(`without ${name}: ${error.message}`)
    }
  }
  return found
}

/** Measures the lines. Calls `onLine` with all results so far, because a later line may fail. */
async function compare(
  { names, rounds, seconds }: CompareOptions,
  onLine: (results: Comparison) => void,
): Promise<void> {
  const found = await findSystems()
  const environment = describeMachine(found)
  for (const [key, value] of Object.entries(environment)) console.log(`${key.padEnd(12)} ${value}`)
  const systems = found.map(({ name }) => name)
  console.log(`\n${headOf(systems)}`)
  const rows: Row[] = []
  for (const group of groups) {
    const left = group.lines.filter(({ name }) => names.includes(name))
    while (left.length > 0) {
      try {
        await withContenders(group.hasStub ? [...found, stub] : found, async (contenders) => {
          await group.prepare?.(contenders)
          for (let [line] = left; line !== undefined; [line] = left) {
            const measured = await line.measure(contenders, { rounds, seconds })
            for (const row of measured) console.log(textOf(row, systems))
            rows.push(...measured)
            onLine({ environment, systems, rows })
            left.shift()
          }
        })
      } catch (error) {
        // The systems have ended. They start again for the next line, so that only this one is missing.
        console.log(`without ${left.shift()?.name ?? 'a proper end'}: ${String(error)}`)
      }
    }
  }
}

function write(comparison: Comparison, folder: string): void {
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'compare.json'), `${JSON.stringify(comparison, null, 2)}\n`)
  writeFileSync(join(folder, 'compare.svg'), chartOf(comparison))
}

// Ends the servers and deletes their data: `exit` listeners run, which `service-process.ts` has begun.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(130))
process.once('exit', () =>
  rmSync(benchDirectory(), { recursive: true, force: true, maxRetries: 5 }),
)

const options = compareOptions()
const earlier =
  options.from === undefined
    ? undefined
    : (JSON.parse(readFileSync(options.from, 'utf8')) as Comparison)
let comparison = earlier
if (options.names.length > 0) {
  await compare(options, (results) => {
    comparison = joined(earlier, results)
    write(comparison, options.out)
  })
}
if (comparison === undefined) throw new Error('nothing was measured')
write(comparison, options.out)
console.log(`\nwritten to ${options.out}: compare.json, compare.svg`)
if (options.docs) writeDocuments(comparison)
