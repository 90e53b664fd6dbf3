/**
 * The option `backup`, with a folder as its place: what it costs a peer under a flood of writes, and how long a stop and a
 * restore take. Each phase has a process of its own, so that its peak memory is its own.
 */
import { mkdirSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Phase, PhaseFigures } from './bucket-peer.ts'
import { benchDirectory, medianRun, type Bench, type Figures } from './harness.ts'
import { anonymousMibOf, startScript } from './processes.ts'

/** Covers two uploads of the log, and the time between two snapshots, which are limited to 4 MiB a second. */
const minSecondsOf = (dataMib: number): number => Math.max(20, dataMib / 4)

async function run(phase: Phase): Promise<PhaseFigures & { readonly peakMib: number }> {
  const child = await startScript<Phase>('bucket-peer.ts')
  let peakMib = 0
  const sampler = setInterval(() => (peakMib = Math.max(peakMib, anonymousMibOf(child.pid))), 50)
  try {
    return { ...(await child.ask<PhaseFigures>(phase, 600_000)), peakMib }
  } finally {
    clearInterval(sampler)
    await child.kill()
  }
}

function mibIn(folder: string): number {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  return files.reduce((sum, one) => sum + statSync(join(folder, one)).size, 0) / 2 ** 20
}

async function measure(dataMib: number, askedSeconds: number, index: number): Promise<Figures> {
  const seconds = Math.max(askedSeconds, minSecondsOf(dataMib))
  const pathOf = (name: string): string => join(benchDirectory(), `${name}-${dataMib}-${index}`)
  const backup = pathToFileURL(pathOf('bucket')).href
  mkdirSync(pathOf('bucket'))
  const without = await run({ dir: pathOf('without'), dataMib, seconds })
  const having = await run({ dir: pathOf('with'), dataMib, seconds, backup })
  const uploadedMib = mibIn(pathOf('bucket'))
  const restored = await run({ dir: pathOf('restored'), dataMib: 0, seconds: 0, backup })
  return {
    name: `${dataMib} MiB of data`,
    conditions: `one peer, 64 callers write 1 KiB for ${seconds} s`,
    figures: {
      'writes/s without': without.perSecond,
      'writes/s with': having.perSecond,
      'MiB peak without': without.peakMib,
      'MiB peak with': having.peakMib,
      'MiB uploaded': uploadedMib,
      's stop': having.closeSeconds,
      's restore': restored.readySeconds,
      'MiB peak of the restore': restored.peakMib,
    },
  }
}

export const bucketBench: Bench = {
  name: 'bucket',
  about: 'the option backup: its cost, a stop and a restore',
  async run({ runs, seconds }) {
    const results: Figures[][] = []
    for (let index = 0; index < runs; index += 1) {
      results.push([await measure(5, seconds, index), await measure(200, seconds, index)])
    }
    return medianRun(results)
  },
}
