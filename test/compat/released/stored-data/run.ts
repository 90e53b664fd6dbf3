/**
 * `npm run suite -- stored-data [--short] [VERSION…]`: checks that the stored data of every release opens whole.
 *
 * The real code of a release writes all samples that it knows into each storage that it has. Today's code then compares
 * the tree, and uses each sample. `--short` takes a choice of twelve, among them the tails that the last release
 * leaves after a kill. Needs Debian's PostgreSQL. It continues after a failure, so that one run shows all that is broken.
 */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { createReadStream, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { deserialize } from 'node:v8'
import { restore } from 'conclave/backup'
import { openArchive } from '../../../../packages/conclave/src/archive/open-archive.ts'
import { archiveOption } from '../../../../packages/conclave/src/archive/url/archive-options.ts'
import { startPostgres } from '../../../support/postgres/postgres-server.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { bundled } from '../../../support/processes/one-file.ts'
import {
  commits,
  isAtLeast,
  lastRelease,
  versions,
  type Version,
} from '../../../support/releases.ts'
import { answerHelp } from '../../../support/usage.ts'
import { releasedProgram } from '../../../system/acceptance/released-program.ts'
import type { Task, Written } from './program.ts'

answerHelp(new URL(import.meta.url))

/** One release and one storage. */
interface Trial {
  readonly newFolder: () => string
  readonly write: (
    options: Task['options'],
    more?: Pick<Task, 'backupFile' | 'isKilled'>,
  ) => Promise<Written>
  /** Returns a summary. */
  readonly check: (options: Task['options']) => Promise<string>
}

const standalone = (dir: string) => ({ id: 1, dir, ensemble: 'standalone' }) as const
const secret = 'the secret of a test of stored data'

async function inDirectory({ newFolder, write, check }: Trial, isKilled = false): Promise<string> {
  const options = standalone(newFolder())
  await write(options, { isKilled })
  return check(options)
}

async function inBackupFile({ newFolder, write, check }: Trial): Promise<string> {
  const backupFile = join(newFolder(), 'backup')
  await write(standalone(newFolder()), { backupFile })
  const options = standalone(newFolder())
  await restore(createReadStream(backupFile), options)
  return check(options)
}

/** Each side has an empty directory, so all data passes through the shared storage. */
async function asBackup({ newFolder, write, check }: Trial, backup: string): Promise<string> {
  await write({ ...standalone(newFolder()), backup })
  return check({ ...standalone(newFolder()), backup })
}

async function replicaOf({ newFolder }: Trial, ensemble: string): Promise<Task['options']> {
  const [port = 0] = await freePorts(1)
  return { dir: newFolder(), ensemble, secret, listen: { host: '127.0.0.1', port } }
}

/** The same where the shared storage is also the registry, in which today's replica finds the entry of the old one. */
async function asEnsemble(trial: Trial, ensemble: string): Promise<string> {
  await trial.write(await replicaOf(trial, ensemble))
  return trial.check(await replicaOf(trial, ensemble))
}

/** Returns the stored head, and the same with all of the log that the storage has. Writes nothing. */
async function headsAt(url: string) {
  const archive = openArchive(archiveOption(url)!)
  try {
    const reading = await archive.readHead()
    return { head: reading.head, withTail: (await archive.withTail(reading)).head }
  } finally {
    archive.place.close()
  }
}

/** The writer is killed, so its last answered writes exist only in the tail: the runs beyond the end that the head names. */
async function withTail(trial: Trial, newUrl: () => Promise<string> | string): Promise<string> {
  // The writer renews the head at intervals, and can do so between its last writes and the kill.
  for (let attempt = 1; attempt <= 3; attempt += 1) {
    const url = await newUrl()
    const { lastWritesZxid } = await trial.write(await replicaOf(trial, url), { isKilled: true })
    const heads = await headsAt(url)
    const [head, tail] = [heads.head?.chain?.end.last ?? 0, heads.withTail?.chain?.end.last ?? 0]
    assert.ok(tail >= lastWritesZxid, `the tail ends at ${tail}, before ${lastWritesZxid}`)
    if (head >= lastWritesZxid) continue
    const summary = await trial.check(await replicaOf(trial, url))
    return `${summary}, ${tail - head} transactions only in the tail`
  }
  assert.fail('in each attempt, the head names the last writes')
}

const newBucket = ({ newFolder }: Trial): string => pathToFileURL(newFolder()).href

let databaseCount = 0
async function newDatabase(): Promise<string> {
  const name = `shop_${(databaseCount += 1)}`
  await postgres.query(`CREATE DATABASE ${name}`)
  return postgres.address.replace(/postgres$/, name)
}

/** The head records where the service runs. Today's replica has no data, so it may take over only at that site. */
async function atSite(trial: Trial): Promise<string> {
  const url = `${await newDatabase()}?conclave.site=north`
  const site = { name: 'north', isPreview: false }
  await trial.write(await replicaOf(trial, url))
  assert.deepEqual((await headsAt(url)).head?.profile?.site, site)
  const summary = await trial.check(await replicaOf(trial, url))
  assert.deepEqual((await headsAt(url)).head?.profile?.site, site)
  return summary
}

const storages: readonly [name: string, since: Version, (trial: Trial) => Promise<string>][] = [
  ['a directory', 'preview', (trial) => inDirectory(trial)],
  ['a directory after a kill', 'preview', (trial) => inDirectory(trial, true)],
  ['a backup file', '0.1.0', inBackupFile],
  ['a bucket as the backup', '0.6.0', (trial) => asBackup(trial, newBucket(trial))],
  ['a bucket as the ensemble', '0.7.0', (trial) => asEnsemble(trial, newBucket(trial))],
  ['PostgreSQL as the backup', '0.9.0', async (trial) => asBackup(trial, await newDatabase())],
  ['PostgreSQL as the ensemble', '0.9.0', async (trial) => asEnsemble(trial, await newDatabase())],
  ['PostgreSQL at a named site', '0.13.0', atSite],
  ['a bucket with a tail', '0.11.0', (trial) => withTail(trial, () => newBucket(trial))],
  ['PostgreSQL with a tail', '0.11.0', (trial) => withTail(trial, newDatabase)],
]

/** The storages that `--short` takes of each release. */
const short: Partial<Record<Version, readonly string[]>> = {
  preview: ['a directory'],
  '0.2.0': ['a directory'],
  '0.5.0': ['a directory'],
  '0.10.0': ['a bucket as the ensemble', 'PostgreSQL as the backup'],
  '0.11.0': ['a directory after a kill'],
  '0.12.0': ['a directory after a kill'],
  [lastRelease]: [
    'a directory after a kill',
    'a backup file',
    'a bucket as the backup',
    'a bucket with a tail',
    'PostgreSQL with a tail',
  ],
}

/** A trial with shared storage spends most of its time waiting for a lease to end. */
const maxConcurrentTrials = 2

const source = 'test/compat/released/stored-data/program.ts'

/** Returns what the program has printed. */
async function runProgram(file: string, task: Task): Promise<string> {
  const args = ['--enable-source-maps', '--no-warnings', file, JSON.stringify(task)]
  // Some dates of the stored schedules have no zone.
  const env = { ...process.env, TZ: 'UTC' }
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, { env, timeout: 300_000 }, (error, stdout, stderr) => {
      if (
        task.isKilled === true
          ? error?.signal === 'SIGKILL' && existsSync(task.factsFile)
          : error === null
      )
        resolve(stdout)
      else reject(new Error(`the program that must ${task.role} the data has failed:\n${stderr}`))
    })
  })
}

function trialOf(version: Version, folder: string): Trial {
  const common = { version, factsFile: join(folder, 'facts') }
  return {
    newFolder: () => mkdtempSync(join(folder, 'data-')),
    async write(options, more) {
      const program = fileURLToPath(await releasedProgram(source, version))
      await runProgram(program, { ...common, ...more, role: 'write', options })
      return deserialize(readFileSync(common.factsFile)) as Written
    },
    check: async (options) =>
      runProgram(await bundled(source), { ...common, role: 'check', options }),
  }
}

const { values, positionals } = parseArgs({
  options: { short: { type: 'boolean' } },
  allowPositionals: true,
})
for (const name of positionals)
  assert.ok(name in commits, `there is no release ${name}: choose from ${versions.join(', ')}`)

function isChosen(version: Version, storage: string): boolean {
  if (positionals.length > 0 && !positionals.includes(version)) return false
  return values.short !== true || short[version]?.includes(storage) === true
}

/** The newest come first, because they take longest. */
const waiting = versions
  .flatMap((version) => storages.map(([storage, since, run]) => ({ version, storage, since, run })))
  .filter(({ version, storage, since }) => isAtLeast(version, since) && isChosen(version, storage))
  .toReversed()

async function runWaiting(): Promise<void> {
  for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
    const { version, storage, run } = next
    const folder = mkdtempSync(join(tmpdir(), 'conclave-stored-'))
    const outcome = await run(trialOf(version, folder)).catch((error: unknown) => {
      process.exitCode = 1
      return `FAILED: ${(error as Error).message}`
    })
    rmSync(folder, { recursive: true, force: true })
    console.log(`${version}, ${storage}: ${outcome}`)
  }
}

const postgres = await startPostgres()
try {
  await Promise.all(Array.from({ length: maxConcurrentTrials }, runWaiting))
} finally {
  await postgres.close()
}
