/** Tools that watch a project, or bundle it: nodemon, and Next.js with examples/next. */
import assert from 'node:assert/strict'
import { appendFileSync, cpSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { freePorts } from '../../support/processes/free-ports.ts'
import { ServiceProcess } from '../../support/processes/service-process.ts'
import { until } from '../../support/processes/waiting.ts'
import { readText, root } from '../../support/source-files.ts'
import { replaced, clean, run, type Project } from './project.ts'

export const nextPackages = ['next@16.5.3', 'react@19.3.1', 'react-dom@19.3.1']
export const quietNext = { NEXT_TELEMETRY_DISABLED: '1' }
const ADMIN_PASSWORD = 'only for this test'

/** Runs a command with all its processes while `use` runs. An error has what it has printed. */
async function during(
  { command, cwd, env }: { command: readonly string[]; cwd: string; env?: NodeJS.ProcessEnv },
  use: (service: ServiceProcess) => Promise<void>,
): Promise<void> {
  const service = new ServiceProcess({
    command,
    cwd,
    env: { ...clean, ...env },
    channel: 'text',
    isGroup: true,
  })
  try {
    await use(service)
  } catch (error) {
    throw new Error(`${command.join(' ')} has printed:\n${service.text}`, { cause: error })
  } finally {
    await service.kill()
  }
}

function countOf({ text }: ServiceProcess, part: string): number {
  return text.split(part).length - 1
}

function untilReports(service: ServiceProcess, more: number): Promise<void> {
  const wanted = countOf(service, 'writes the report') + more
  return until('the job has run', () => countOf(service, 'writes the report') >= wanted)
}

/** The README's job, with a data directory that nodemon sees. It restarts once for a change, and then stays. */
export async function checkNodemon(project: Project): Promise<void> {
  await project.install(['nodemon@3.1.15'])
  project.write(
    'job.mjs',
    readText('examples/report-job.ts')
      .replace('*/5', '*')
      .replace('{ ensemble', "{ dir: 'data', ensemble"),
  )
  const command = ['node', 'node_modules/nodemon/bin/nodemon.js', 'job.mjs']
  await during({ command, cwd: project.folder }, async (service) => {
    await untilReports(service, 3)
    const before = countOf(service, 'starting `node')
    appendFileSync(join(project.folder, 'job.mjs'), '\n')
    await until('nodemon has restarted', () => countOf(service, 'starting `node') > before)
    await untilReports(service, 3)
    assert.equal(countOf(service, 'starting `node'), before + 1)
  })
}

/** Copies examples/next, and lets it also take the variables `DATA` and `BACKUP`. */
export function copyNextExample(project: Project): void {
  cpSync(join(root, 'examples/next'), project.folder, { recursive: true })
  const ensemble = 'ensemble: process.env.ENSEMBLE'
  const more = `dir: process.env.DATA, backup: process.env.BACKUP, ${ensemble} ?? 'standalone'`
  project.write(
    'conclave.js',
    replaced(readText('examples/next/conclave.js'), { [ensemble]: more }),
  )
}

export async function checkNext(project: Project): Promise<void> {
  await project.install(nextPackages)
  const cwd = project.folder
  copyNextExample(project)
  const [port = 0] = await freePorts(1)
  const next = 'node_modules/next/dist/bin/next'
  const command = ['node', next, 'dev', '--hostname', '127.0.0.1', '--port', String(port)]
  await during({ command, cwd, env: { ...quietNext, ADMIN_PASSWORD } }, async (service) => {
    await checkServer(service, port)
    appendFileSync(join(cwd, 'conclave.js'), '\nconsole.log("loaded again")\n')
    await until('the module is loaded again', async () => {
      await fetch(`http://127.0.0.1:${port}/api/invoice`, { method: 'POST' })
      return service.text.includes('loaded again')
    })
    await checkServer(service, port)
  })
  await run('node', [next, 'build'], { cwd, env: quietNext })
  // As in an image, which has nothing else.
  const alone = `${cwd}-standalone`
  renameSync(join(cwd, '.next/standalone'), alone)
  rmSync(cwd, { recursive: true })
  // The server runs in production, where a standalone peer needs shared storage.
  const BACKUP = pathToFileURL(mkdtempSync(`${alone}-backup-`)).href
  const env = { ...quietNext, ADMIN_PASSWORD, BACKUP, HOSTNAME: '127.0.0.1', PORT: String(port) }
  await during({ command: ['node', 'server.js'], cwd: alone, env }, (service) =>
    checkServer(service, port),
  )
}

async function checkServer(service: ServiceProcess, port: number): Promise<void> {
  await untilReports(service, 1)
  const invoice = await fetch(`http://127.0.0.1:${port}/api/invoice`, { method: 'POST' })
  assert.match(await invoice.text(), /^\{"token":"\d+"\}$/)
  const headers = { authorization: `Basic ${btoa(`admin:${ADMIN_PASSWORD}`)}` }
  const page = await fetch(`http://127.0.0.1:${port}/conclave?part=main`, { headers })
  assert.match(await page.text(), /report/)
}
