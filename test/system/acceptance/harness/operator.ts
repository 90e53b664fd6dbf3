/** What an operator does to a fleet. The commands and programs are taken from the manual. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../../../support/processes/waiting.ts'
import { readCode } from '../../../support/source-files.ts'
import type { Fleet } from './fleet.ts'
import { endConnections, role } from './storage/database.ts'
import { minio } from './storage/s3-servers.ts'
import { cloud, isDatabase } from './storage/server.ts'

/** Returns the page's only block of code with these words. */
export function block(page: string, words: string, language = 'sh'): string {
  const blocks = readCode(page, language).filter((code) => code.includes(words))
  assert.equal(blocks.length, 1, `blocks of ${page} with ${words}`)
  return blocks[0]!
}

export const restoring = (words: string): string => block('docs/production/restoring.md', words)
export const readmeJob = (): string => block('README.md', 'app.schedule(', 'ts')
export const moveCommand = (): string => block('docs/deployments/moving.md', 'backups move')

/** Runs commands that must succeed, and returns their output. */
export async function run(
  fleet: Fleet,
  commands: string,
  env?: NodeJS.ProcessEnv,
): Promise<string> {
  const shell = fleet.shell(commands, env)
  await until(`the end of ${commands}`, () => !shell.isUp, 180_000)
  assert.equal(await shell.ended, 0)
  return shell.text
}

/** Runs the command that moves a service, and gives the next replicas the new URL. */
export async function move(
  fleet: Fleet,
  to: string,
  from = fleet.variables.ENSEMBLE,
): Promise<void> {
  await run(fleet, moveCommand(), { ENSEMBLE: from, NEW_ENSEMBLE: to })
  fleet.variables = { ENSEMBLE: to }
}

/** Lets the next replicas read a list of secrets. */
export function splitSecret(fleet: Fleet): void {
  const [source, options] = [readFileSync(fleet.program, 'utf8'), /^var options = .*$/m]
  assert.match(source, options)
  const file = fleet.program.replace(/\.mjs$/, `-${randomUUID()}.mjs`)
  writeFileSync(file, source.replace(options, block('docs/security.md', 'const options', 'js')))
  fleet.atEnd(() => rmSync(file))
  fleet.program = file
}

/** Gives the storage another key or password, which only the next replicas get, and ends its connections. */
export async function revokeKey(fleet: Fleet): Promise<void> {
  const [{ server, credentials }, secret] = [fleet, 'the-next-secret-of-this-test']
  if (isDatabase(cloud)) {
    await server.postgres.query(`ALTER ROLE ${role} PASSWORD '${secret}'`)
    await endConnections(server.postgres)
    credentials['PGPASSWORD'] = secret
    return
  }
  const isUp = (): Promise<boolean> =>
    fetch(`${server.endpoint}/minio/health/cluster`).then(
      ({ ok }) => ok,
      () => false,
    )
  server.stop()
  await until('MinIO has ended', async () => !(await isUp()))
  const port = Number(new URL(server.endpoint).port)
  const restarted = minio(join(fleet.folder, 'server'), port, secret)
  fleet.atEnd(() => restarted.kill('SIGKILL'))
  credentials['AWS_SECRET_ACCESS_KEY'] = secret
  await until('MinIO answers', isUp)
}
