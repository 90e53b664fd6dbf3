/** `npm run bench -- engine [names]`: runs the benches given by name, or all. bench/README.md explains their output. */
import { rmSync } from 'node:fs'
import { backupBench } from './backup.bench.ts'
import { bucketBench } from './bucket.bench.ts'
import { bareBench } from './bare-pipeline.bench.ts'
import { busyHostBench } from './busy-host.bench.ts'
import { ensembleBench } from './ensemble-writes.bench.ts'
import { idleBench, manyLocksBench, waitersBench } from './guest.bench.ts'
import {
  benchArguments,
  benchDirectory,
  environment,
  printFigures,
  writeResults,
  type Figures,
} from './harness.ts'
import { hitsBench } from './hits.bench.ts'
import { largeTreeBench } from './large-tree.bench.ts'
import { locksBench } from './locks.bench.ts'
import { manySessionsBench } from './many-sessions.bench.ts'
import { logWritersBench } from './log-writers.bench.ts'
import { microBenches } from './micro.bench.ts'
import { plansBench } from './plans.bench.ts'
import { replicasBench } from './replicas.bench.ts'
import { shortSessionsBench } from './short-sessions.bench.ts'
import { stallsBench } from './stalls.bench.ts'
import { testKitBench } from './test-kit.bench.ts'

const benches = [
  ...microBenches,
  logWritersBench,
  testKitBench,
  hitsBench,
  bareBench,
  ensembleBench,
  stallsBench,
  busyHostBench,
  shortSessionsBench,
  largeTreeBench,
  backupBench,
  bucketBench,
  manySessionsBench,
  locksBench,
  plansBench,
  manyLocksBench,
  waitersBench,
  idleBench,
  replicasBench,
]
const { names, json, ...options } = benchArguments()
const known = benches.map(({ name }) => name)
const unknown = names.filter((name) => !known.includes(name))
if (unknown.length > 0) {
  console.error(`unknown bench ${unknown.join(', ')}; use one of ${known.join(', ')}`)
  process.exit(2)
}

for (const [key, value] of Object.entries(environment())) console.log(`${key.padEnd(12)} ${value}`)
const results: Record<string, readonly Figures[]> = {}
for (const bench of benches) {
  if (names.length > 0 && !names.includes(bench.name)) continue
  console.log(`\n${bench.name}: ${bench.about}`)
  const figures = await bench.run(options)
  printFigures(figures)
  results[bench.name] = figures
}
if (json !== undefined) writeResults(json, results)
rmSync(benchDirectory(), { recursive: true, force: true })
