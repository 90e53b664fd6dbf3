/**
 * The ways of shipping that could lose AWS' SDK: pnpm, the standalone build of Next.js, and the single executable. Each
 * starts on an empty directory, and must find what the one before it has left in MinIO, which must be on the PATH.
 */
import assert from 'node:assert/strict'
import { copyFileSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import sdk from '@aws-sdk/client-s3/package.json' with { type: 'json' }
import { roleOf } from '../../../packages/cli/test/serve-output.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { ServiceProcess } from '../../support/processes/service-process.ts'
import { until } from '../../support/processes/waiting.ts'
import { root } from '../../support/source-files.ts'
import { Server } from '../../system/acceptance/harness/storage/server.ts'
import { copyNextExample, nextPackages, quietNext } from './dev-servers.ts'
import { clean, Project, run } from './project.ts'

const program = `
import { join } from 'conclave/recipes'

const { DATA: dir, BACKUP: backup } = process.env
const app = await join({ dir, ensemble: 'standalone', backup }, '/shop')
console.log(await app.counter('starts').add(1))
await app.close()
`
const route = `
import { conclave } from '../../conclave.js'

export const POST = async () => Response.json(await (await conclave()).app.counter('starts').add(1))
`

const scratch = mkdtempSync(join(tmpdir(), 'conclave-install-'))
const server = await Server.start(scratch)
const backup = server.urlOf('shop')
const newReplica = () => ({
  ...server.credentials,
  BACKUP: backup,
  DATA: mkdtempSync(join(scratch, 'data-')),
})

async function serving(
  command: string[],
  env: NodeJS.ProcessEnv,
  use: (service: ServiceProcess) => Promise<void>,
): Promise<void> {
  const service = new ServiceProcess({
    command,
    channel: 'text',
    cwd: scratch,
    env: { ...clean, ...env },
  })
  try {
    await use(service)
  } catch (cause) {
    throw new Error(service.text, { cause })
  } finally {
    service.signal('SIGTERM')
    await service.ended
  }
}

async function checkPnpm(packages: readonly string[]): Promise<void> {
  const project = new Project(join(scratch, 'pnpm'))
  await run('npx', ['--yes', 'pnpm@12.32.0', 'add', '--ignore-scripts', ...packages], {
    cwd: project.folder,
  })
  project.write('start.mjs', program)
  const node = (...args: string[]) => run('node', args, { cwd: scratch, env: newReplica() })
  for (const count of ['1\n', '2\n'])
    assert.equal(await node(join(project.folder, 'start.mjs')), count)
  symlinkSync(join(project.folder, 'node_modules/conclave/dist/main.cjs'), join(scratch, 'link'))
  assert.match(await node('link', 'backups', 'list', backup), /^closed/)
  console.log('pnpm: restores, and its command works through a link')
}

async function checkNext(packages: readonly string[]): Promise<void> {
  const project = new Project(join(scratch, 'next'))
  const [cwd, alone] = [project.folder, join(scratch, 'standalone')]
  await project.install([...packages, ...nextPackages])
  copyNextExample(project)
  mkdirSync(join(cwd, 'app/starts'))
  project.write('app/starts/route.js', route)
  await run('node', ['node_modules/next/dist/bin/next', 'build'], { cwd, env: quietNext })
  renameSync(join(cwd, '.next/standalone'), alone)
  rmSync(cwd, { recursive: true })
  const [port = 0] = await freePorts(1)
  const env = { ...quietNext, ...newReplica(), HOSTNAME: '127.0.0.1', PORT: String(port) }
  await serving(['node', join(alone, 'server.js')], env, async (service) => {
    await until('its job runs', () => service.text.includes('writes the report'))
    assert.equal(
      await (await fetch(`http://127.0.0.1:${port}/starts`, { method: 'POST' })).json(),
      3,
    )
  })
  console.log('Next.js: its standalone folder restores')
}

async function checkExecutable(): Promise<void> {
  await run('npm', ['run', 'build:binary'], { cwd: root })
  const [binary, env] = [join(scratch, 'conclave'), newReplica()]
  copyFileSync(join(root, 'dist/conclave'), binary)
  assert.match(await run(binary, ['backups', 'list', backup], { cwd: scratch, env }), /^closed/)
  const serve = [binary, 'serve', '--port', '0', '--dir', env.DATA, '--backup', backup]
  await serving(serve, env, async (service) => {
    await until('it serves', () => roleOf(service) === 'leader')
    assert.match(await run(binary, ['tree', '/shop', '--dir', env.DATA]), /starts/)
  })
  console.log('the executable: restores')
}

try {
  const packed = await run('npm', ['pack', '--pack-destination', scratch], { cwd: root })
  const packages = [join(scratch, packed.trim().split('\n').at(-1)!), `${sdk.name}@${sdk.version}`]
  await checkPnpm(packages)
  await checkNext(packages)
  await checkExecutable()
} finally {
  server.stop()
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 })
}
