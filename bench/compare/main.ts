/**
 * Compares Conclave with Apache ZooKeeper, etcd and Redis on this machine: `npm run bench -- compare`. bench/README.md
 * explains the lines, the options and the output.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { benchDirectory } from '../harness.ts'
import { backlogLines, compareBacklogs } from './backlog/compare-backlogs.ts'
import { chartOf } from './report/chart.ts'
import { conclave, releasedConclave } from './systems/conclave.ts'
import { withContenders } from './lines/contenders.ts'
import { writeDocuments } from './report/documents.ts'
import { findEtcd } from './systems/etcd.ts'
import { compareFanOuts, fanOutLines } from './fan-out/compare-fan-outs.ts'
import { compareGroups, groupLines } from './groups/compare-groups.ts'
import { groups } from './lines/all-lines.ts'
import { compareMemory, memoryLines } from './memory/compare-memory.ts'
import { describeMachine } from './report/machine.ts'
import { compareOptions, type CompareOptions } from './options.ts'
import { compareSteps, stepLines } from './steps/compare-steps.ts'
import { compareQueues } from './queue/compare-queues.ts'
import { queueLines } from './queue/queue-lines.ts'
import { compareRecipes } from './recipes/compare-recipes.ts'
import { recipeLines } from './recipes/recipe-lines.ts'
import { joined, stubName, type Comparison, type Results, type Row } from './report/rows.ts'
import { compareScale, scaleLines } from './scale/compare-scale.ts'
import { stub } from './systems/stub.ts'
import { MissingProgram, type System } from './systems/system.ts'
import { headOf, textOf } from './report/table.ts'
import { findZooKeeper } from './systems/zookeeper.ts'
import { compareTunnel, tunnelLines } from './tunnel/compare-tunnel.ts'
import { modelThreeZones } from './zones/three-zones.ts'

/** Returns the systems that can be started here, and says why one is left out. */
async function findSystems({ released, without }: CompareOptions): Promise<readonly System[]> {
  const found: System[] = released ? [conclave, releasedConclave] : [conclave]
  for (const [name, find] of [
    ['ZooKeeper', findZooKeeper],
    ['etcd', findEtcd],
  ] as const) {
    try {
      if (!without.includes(name)) found.push(await find())
    } catch (error) {
      if (!(error instanceof MissingProgram)) throw error
      console.log(`without ${name}: ${error.message}`)
    }
  }
  return found
}

/** Measures the lines. Calls `onLine` with all results so far, because a later line may fail. */
async function compare(
  options: CompareOptions,
  onLine: (results: Comparison) => void,
): Promise<void> {
  const { names, rounds, seconds } = options
  const found = await findSystems(options)
  const environment = describeMachine(found)
  for (const [key, value] of Object.entries(environment)) console.log(`${key.padEnd(12)} ${value}`)
  const systems = found.map(({ name }) => name)
  console.log(`\n${headOf([...systems, stubName])}`)
  const rows: Row[] = []
  for (const group of groups) {
    const left = group.lines.filter(({ name }) => names.includes(name))
    while (left.length > 0) {
      try {
        await withContenders(group.hasStub ? [...found, stub] : found, async (contenders) => {
          await group.prepare?.(contenders)
          for (let [line] = left; line !== undefined; [line] = left) {
            const measured = await line.measure(contenders, { rounds, seconds })
            for (const row of measured) console.log(textOf(row, [...systems, stubName]))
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

function write(results: Results, folder: string): void {
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'compare.json'), `${JSON.stringify(results, null, 2)}\n`)
  if (results.requests) writeFileSync(join(folder, 'compare.svg'), chartOf(results.requests))
}

// Ends the servers and deletes their data: `exit` listeners run, which `service-process.ts` has begun.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(130))
process.once('exit', () =>
  rmSync(benchDirectory(), { recursive: true, force: true, maxRetries: 5 }),
)

const options = compareOptions()
if (options.zones) modelThreeZones()
const earlier =
  options.from === undefined ? {} : (JSON.parse(readFileSync(options.from, 'utf8')) as Results)
const results = { ...earlier }
for (const [kind, lines, measure] of [
  [options.zones ? 'zones' : 'recipes', recipeLines, compareRecipes],
  ['memory', memoryLines, compareMemory],
  ['backlogs', backlogLines, compareBacklogs],
  ['queues', queueLines, compareQueues],
  ['groups', groupLines, compareGroups],
  ['steps', stepLines, compareSteps],
  ['fanOuts', fanOutLines, compareFanOuts],
  ['tunnel', tunnelLines, compareTunnel],
  ['scale', scaleLines, compareScale],
  ['requests', groups.flatMap((group) => group.lines), compare],
] as const) {
  if (!lines.some(({ name }) => options.names.includes(name))) continue
  await measure(options, (latest) => {
    results[kind] = joined(earlier[kind], latest)
    write(results, options.out)
  })
}
if (Object.keys(results).length === 0) throw new Error('nothing was measured')
write(results, options.out)
console.log(`\nwritten to ${options.out}`)
if (options.docs) writeDocuments(results)
