/**
 * `npm run bench -- starts [--runs 5] [CHECKOUT…]`: the CPU time of a process from its start to its first lock, with and without
 * a restore. Other built checkouts take turns with this one. Needs a build and `minio`.
 */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs, promisify } from 'node:util'
import { assert } from '@conclave/core/internal'
import { pageCodec, type Archive } from '@conclave/storage'
import { archiveOption } from '../packages/conclave/src/archive/url/archive-options.ts'
import { openArchive } from '../packages/conclave/src/archive/open-archive.ts'
import { runKey } from '../packages/storage/src/archive/chain-objects.ts'
import { root } from '../test/support/source-files.ts'
import { Server } from '../test/system/acceptance/bucket/server.ts'
import { benchDirectory, environment, median } from './harness.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { runs: { type: 'string', default: '5' } },
})
const checkouts = [root, ...positionals.map((one) => resolve(one))]

/** Plain JavaScript on the built package, because a loader would cost more than the start. */
const program = `
  const [dir, backup, writeCount] = JSON.parse(process.argv[1])
  require('conclave/recipes').join({ dir, backup, ensemble: 'standalone' }, '/shop').then(async (app) => {
    const { user, system } = await app.lock('first', () => process.cpuUsage())
    console.log(String((user + system) / 1_000))
    for (let count = 0; count < writeCount; count += 1) await app.counter('count').add()
    await app.close()
  })`

const newFolder = (): string => mkdtempSync(join(benchDirectory(), 'start-'))
const server = await Server.start(newFolder())
Object.assign(process.env, server.credentials)

/** Returns the CPU time up to the first lock, in ms. */
async function start(checkout: string, backup = '', writeCount = 0): Promise<number> {
  const args = ['--eval', program, JSON.stringify([newFolder(), backup, writeCount])]
  const options = { cwd: checkout, env: server.credentials, timeout: 120_000 }
  return Number((await promisify(execFile)(process.execPath, args, options)).stdout)
}

/** Gives each write its own object, as a service does that writes once in 10 s. */
async function splitRuns(archive: Archive): Promise<void> {
  const { place, compression } = archive
  const chain = await archive.chain((await archive.readHead()).head?.chain?.id ?? '')
  assert(chain !== undefined, 'the service has made a backup')
  for (const { key, atMs } of chain.runs) {
    let rest = Buffer.from(await compression.unpack((await place.get(key)) ?? new Uint8Array()))
    await place.delete(key)
    while (rest.length > 0) {
      const run = rest.subarray(0, 4 + rest.readUInt32BE())
      const { previousLast, last } = pageCodec.parse(run.subarray(4))
      await place.put(runKey(chain.id, previousLast, last, atMs), await compression.pack(run))
      rest = rest.subarray(run.length)
    }
  }
}

async function filled(backup: string, objectCount: number): Promise<string> {
  await start(root, backup, objectCount)
  const location = archiveOption(backup)
  assert(location !== null, 'the backup has a URL')
  const archive = openArchive(location)
  if (objectCount > 0) await splitRuns(archive)
  archive.place.close()
  return backup
}

const folderUrl = (): string => pathToFileURL(newFolder()).href
const lines = {
  'no backup': () => Promise.resolve(''),
  'almost nothing in a folder': () => filled(folderUrl(), 0),
  'almost nothing in MinIO': () => filled(server.urlOf('few'), 0),
  '1,000 objects in MinIO': () => filled(server.urlOf('many'), 1_000),
}

try {
  console.log(`${Object.values(environment()).join('; ')}\n${checkouts.join(' | ')}`)
  for (const [name, prepare] of Object.entries(lines)) {
    const backup = await prepare()
    const columns = checkouts.map((checkout) => ({ checkout, timesMs: [] as number[] }))
    for (let run = 0; run < Number(values.runs); run += 1)
      for (const { checkout, timesMs } of columns) timesMs.push(await start(checkout, backup))
    const cells = columns.map(
      ({ timesMs }) => `${median(timesMs).toFixed(0)} ms (${timesMs.map(Math.round).join(', ')})`,
    )
    console.log(`${name}: ${cells.join(' | ')}`)
  }
} finally {
  server.stop()
  rmSync(benchDirectory(), { recursive: true, force: true, maxRetries: 5 })
}
