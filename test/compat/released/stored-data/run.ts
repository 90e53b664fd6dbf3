/**
 * `npm run test:stored-data -- [--short] [VERSION…]`: checks that the stored data of every release opens whole.
 *
 * The real code of a release writes all samples that it knows into each storage that it has. Today's code then compares
 * the tree, and uses each sample. `--short` takes all storages of the last release, and the directories of three older
 * ones. Needs Debian's PostgreSQL. It continues after a failure, so that one run shows all that is broken.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { createReadStream, existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { restore } from 'conclave/backup'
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
import type { Task } from './program.ts'

answerHelp(new URL(import.meta.url))

/** One release and one storage. */
interface Trial {
  readonly newFolder: () => string
  readonly write: (
    options: Task['options'],
    more?: Pick<Task, 'backupFile' | 'isKilled'>,
  ) => Promise<void>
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

/** The same where the shared storage is also the registry, in which today's replica finds the entry of the old one. */
async function asEnsemble({ newFolder, write, check }: Trial, ensemble: string): Promise<string> {
  const [before, after] = (await freePorts(2)).map((port) => ({
    dir: newFolder(),
    ensemble,
    secret,
    listen: { host: '127.0.0.1', port },
  }))
  await write(before!)
  return check(after!)
}

const newBucket = ({ newFolder }: Trial): string => pathToFileURL(newFolder()).href

let databaseCount = 0
async function newDatabase(): Promise<string> {
  const name = `shop_${(databaseCount += 1)}`
  await postgres.query(`CREATE DATABASE ${name}`)
  return postgres.address.replace(/postgres$/, name)
}

const storages: readonly [name: string, since: Version, (trial: Trial) => Promise<string>][] = [
  ['a directory', 'preview', (trial) => inDirectory(trial)],
  ['a directory after a kill', 'preview', (trial) => inDirectory(trial, true)],
  ['a backup file', '0.1.0', inBackupFile],
  ['a bucket as the backup', '0.6.0', (trial) => asBackup(trial, newBucket(trial))],
  ['a bucket as the ensemble', '0.7.0', (trial) => asEnsemble(trial, newBucket(trial))],
  ['PostgreSQL as the backup', '0.9.0', async (trial) => asBackup(trial, await newDatabase())],
  ['PostgreSQL as the ensemble', '0.9.0', async (trial) => asEnsemble(trial, await newDatabase())],
]

const source = 'test/compat/released/stored-data/program.ts'

/** Returns what the program has printed. */
function runProgram(file: string, task: Task): string {
  const args = ['--enable-source-maps', '--no-warnings', file, JSON.stringify(task)]
  // Some dates of the stored schedules have no zone.
  const env = { ...process.env, TZ: 'UTC' }
  const ended = spawnSync(process.execPath, args, { env, encoding: 'utf8', timeout: 300_000 })
  const isDone = task.isKilled === true ? existsSync(task.factsFile) : ended.status === 0
  assert.ok(isDone, `the program that must ${task.role} the data has failed:\n${ended.stderr}`)
  return ended.stdout
}

function trialOf(version: Version, folder: string): Trial {
  const common = { version, factsFile: join(folder, 'facts') }
  return {
    newFolder: () => mkdtempSync(join(folder, 'data-')),
    async write(options, more) {
      const program = fileURLToPath(await releasedProgram(source, version))
      runProgram(program, { ...common, ...more, role: 'write', options })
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
  if (values.short !== true || version === lastRelease) return true
  return storage === 'a directory' && ['preview', '0.2.0', '0.5.0'].includes(version)
}

const postgres = await startPostgres()
try {
  for (const version of versions) {
    for (const [storage, since, run] of storages) {
      if (!isAtLeast(version, since) || !isChosen(version, storage)) continue
      const folder = mkdtempSync(join(tmpdir(), 'conclave-stored-'))
      const outcome = await run(trialOf(version, folder)).catch((error: unknown) => {
        process.exitCode = 1
        return `FAILED: ${(error as Error).message}`
      })
      rmSync(folder, { recursive: true, force: true })
      console.log(`${version}, ${storage}: ${outcome}`)
    }
  }
} finally {
  await postgres.close()
}
