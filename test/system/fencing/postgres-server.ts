/** Starts PostgreSQL, as Debian installs it, on a free port and in a temporary directory. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Pool } from 'pg'
import { freePorts } from '../../support/processes/free-ports.ts'
import { until } from '../../support/processes/waiting.ts'

const installations = '/usr/lib/postgresql'

export interface PostgresServer {
  readonly address: string
  /** Ends the server and deletes its data. */
  close(): Promise<void>
}

interface User {
  readonly uid?: number
  readonly gid?: number
}

/** Resolves once the server answers. It calls fsync only if `isDurable`. */
export async function startPostgres({ isDurable = false } = {}): Promise<PostgresServer> {
  const programs = newestPrograms()
  const user = await serverUser()
  const folder = mkdtempSync(join(tmpdir(), 'conclave-postgres-'))
  if (user.uid !== undefined && user.gid !== undefined) chownSync(folder, user.uid, user.gid)
  const data = join(folder, 'data')
  const [port = 0] = await freePorts(1)
  const options = { ...user, cwd: folder }
  const initial = ['-D', data, '-U', 'postgres', '--auth=trust', '--no-locale', '--no-sync']
  await promisify(execFile)(join(programs, 'initdb'), initial, options)
  const settings = ['-D', data, '-h', '127.0.0.1', '-p', String(port), '-k', folder]
  if (!isDurable) settings.push('-F')
  const server = spawn(join(programs, 'postgres'), settings, { ...options, stdio: 'ignore' })
  const ended = once(server, 'exit')
  const kill = (): boolean => server.kill('SIGQUIT')
  process.once('exit', kill)
  const address = `postgres://postgres@127.0.0.1:${port}/postgres`
  const close = async (): Promise<void> => {
    process.off('exit', kill)
    kill()
    await ended
    rmSync(folder, { recursive: true, force: true })
  }
  try {
    await until('PostgreSQL answers', () => answers(address), 30_000)
  } catch (error) {
    await close()
    throw error
  }
  return { address, close }
}

function newestPrograms(): string {
  try {
    const versions = readdirSync(installations).sort((a, b) => Number(b) - Number(a))
    return join(installations, versions[0] ?? '', 'bin')
  } catch (error) {
    throw new Error('there is no PostgreSQL: apt-get install postgresql', { cause: error })
  }
}

/** PostgreSQL refuses to run as root. Then it runs as the user that Debian's package creates. */
async function serverUser(): Promise<User> {
  if (process.getuid?.() !== 0) return {}
  const idOf = async (option: string): Promise<number> =>
    Number((await promisify(execFile)('id', [option, 'postgres'])).stdout)
  return { uid: await idOf('-u'), gid: await idOf('-g') }
}

async function answers(connectionString: string): Promise<boolean> {
  const pool = new Pool({ connectionString })
  try {
    await pool.query('SELECT 1')
    return true
  } catch {
    return false
  } finally {
    await pool.end()
  }
}
