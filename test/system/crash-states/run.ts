/**
 * `npm run suite -- crash-states [-- --short [--turn N]]`: checks that the store opens after a power failure at
 * any moment, with everything that it has acknowledged. `--short` checks a sample, and the next turn the
 * next one. See docs/internals/test-suites.md.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { rot } from './bit-rot.ts'
import { checkStates, type Report } from './check.ts'
import { failEachCall, failSystemCalls, type ErrorReport } from './injected-errors.ts'
import { models } from './models.ts'
import { findSpoiled, omissions } from './omissions.ts'
import type { Recording } from './operations.ts'
import { Readers } from './readers.ts'
import { record } from './record.ts'
import { sampleOf, type Sample } from './sample.ts'

const { values } = parseArgs({
  options: {
    short: { type: 'boolean', default: false },
    turn: { type: 'string', default: '0' },
    /** The directory for rebuilt disks. It is in memory, because the real disk is not tested. */
    scratch: { type: 'string', default: process.platform === 'linux' ? '/dev/shm' : tmpdir() },
  },
})
const turn = Number(values.turn)
if (!Number.isSafeInteger(turn) || turn < 0) {
  throw new Error(`--turn must be a whole number from 0 on, but is "${values.turn}"`)
}
const begun = Date.now()
let failed = 0

function seconds(since: number): string {
  return `${((Date.now() - since) / 1_000).toFixed(1)} s`
}

function listed(counts: ReadonlyMap<string, number>): string {
  return [...counts].map(([name, count]) => `${name || 'before'} ${String(count)}`).join(', ')
}

function print(name: string, report: Report, since: number): void {
  console.log(`${name}: ${String(report.stateCount)} states in ${seconds(since)}`)
  console.log(`  under each model: ${listed(report.byModel)}`)
  console.log(`  in each chapter: ${listed(report.byChapter)}`)
  console.log(
    `  reported as damaged, because LevelDB does not survive them: ${listed(report.damaged) || 'none'}`,
  )
  for (const { model, moment, chapter, wrong, files } of report.findings.slice(0, 10)) {
    console.log(`  FAILED, ${model}, operation ${String(moment)}, ${chapter}: ${wrong}`)
    console.log(`    ${files}`)
  }
  console.log(`  wrong: ${String(report.findings.length)}`)
  failed += report.findings.length
}

async function checkLife(name: string, sample: Sample, readers: Readers): Promise<Recording> {
  const since = Date.now()
  const recording = record(name, scratch)
  print(name, await checkStates(recording, { models, sample }, readers), since)
  return recording
}

async function checkOmissions(recording: Recording, readers: Readers): Promise<void> {
  for (const omission of omissions) {
    const spoiled = await findSpoiled(recording, omission, readers)
    if (spoiled === null) failed += 1
    const result = spoiled === null ? 'NOT FOUND' : `found: ${spoiled}`
    console.log(`  ${omission.name} (${omission.model}): ${result}`)
  }
}

async function checkRot(sample: Sample, readers: Readers): Promise<void> {
  const recording = record('small', scratch)
  let since = Date.now()
  for await (const { name, count, outcomes, wrong } of rot(recording, readers, sample)) {
    console.log(`${name}: ${String(count)} times in ${seconds(since)}: ${listed(outcomes)}`)
    for (const one of wrong.slice(0, 10)) console.log(`  FAILED, ${one}`)
    console.log(`  wrong: ${String(wrong.length)}`)
    failed += wrong.length
    since = Date.now()
  }
}

function printErrors({ name, injected, wrong }: ErrorReport, since: number): void {
  console.log(`${name}: in ${seconds(since)}: ${listed(injected)}`)
  for (const one of wrong.slice(0, 10)) console.log(`  FAILED, ${one}`)
  console.log(`  wrong: ${String(wrong.length)}`)
  failed += wrong.length
}

/** Returns the sample of a short run, which has one in `short`, or of a full one. */
function sampled(short: number, full = 1): Sample {
  return sampleOf(values.short ? short : full, turn)
}

const scratch = mkdtempSync(join(values.scratch, 'conclave-crash-states-'))
const readers = new Readers(Math.min(4, availableParallelism()), scratch)
try {
  const recording = await checkLife('usual', sampled(29), readers)
  if (!values.short) await checkLife('large', sampled(40, 40), readers)
  await checkLife('repaired', sampled(29), readers)
  await checkRot(sampled(41), readers)
  let since = Date.now()
  printErrors(await failEachCall(scratch, readers, sampled(7)), since)
  since = Date.now()
  printErrors(await failSystemCalls(scratch, readers, sampled(20, 3)), since)
  since = Date.now()
  console.log('lives with one kind of sync left out:')
  await checkOmissions(recording, readers)
  console.log(`  ${String(omissions.length)} omissions in ${seconds(since)}`)
} finally {
  readers.close()
  rmSync(scratch, { recursive: true, force: true })
}
console.log(
  `crash-states: ${failed === 0 ? 'passed' : `${String(failed)} FAILED`} in ${seconds(begun)}`,
)
process.exitCode = failed === 0 ? 0 : 1
