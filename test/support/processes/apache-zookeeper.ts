/** Starts a server of Apache ZooKeeper in its own process. Maven downloads it. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { installed } from './installed.ts'
import { ServiceProcess, type Launch } from './service-process.ts'
import { until } from './waiting.ts'

export const zooKeeperVersions = ['3.9.5', '3.8.0'] as const
export type ZooKeeperVersion = (typeof zooKeeperVersions)[number]
/**
 * Only for tests of our own sessions, because it has no persistent watches. Our port for clients
 * answers like newer versions.
 */
export const olderZooKeeperVersion = '3.5.10'
/** All versions that can be started. */
export type ApacheVersion = ZooKeeperVersion | typeof olderZooKeeperVersion

export interface ApacheSettings {
  /** The settings of `zoo.cfg`, except `dataDir`. */
  readonly settings: Readonly<Record<string, string | number | boolean>> & {
    readonly clientPort: number
  }
  /** Options of the Java virtual machine. */
  readonly java: readonly string[]
  readonly version?: ApacheVersion
}

export interface ApacheServer {
  readonly port: number
  /** Kills the server and deletes its folder. */
  close(): Promise<void>
}

/** Returns the class path of a server. */
export async function apacheClassPath(version: ApacheVersion): Promise<string> {
  const pom = fileURLToPath(new URL('apache-zookeeper.pom.xml', import.meta.url))
  const decides = `${version} ${await readFile(pom, 'utf8')}`
  const folder = await installed(`zookeeper-${version}`, decides, (into) => {
    const options = [`-Dzookeeper.version=${version}`, `-DoutputDirectory=${into}`]
    const goal = 'dependency:copy-dependencies'
    return promisify(execFile)('mvn', ['--quiet', '--batch-mode', '--file', pom, ...options, goal])
  })
  return join(folder, '*')
}

/** Writes the configuration into this folder, and returns the process of a server. `id` is for a member of an ensemble. */
export async function apacheLaunch(
  folder: string,
  { settings, java, version = '3.9.5' }: ApacheSettings,
  id?: number,
): Promise<Launch> {
  await mkdir(folder, { recursive: true })
  if (id !== undefined) await writeFile(join(folder, 'myid'), String(id))
  const all = { 'admin.enableServer': false, maxClientCnxns: 0, dataDir: folder, ...settings }
  const lines = Object.entries(all).map(([name, value]) => `${name}=${String(value)}\n`)
  const file = join(folder, 'zoo.cfg')
  await writeFile(file, lines.join(''))
  // Versions before 3.9 have a logger that prints everything.
  const silence = join(folder, 'logback.xml')
  await writeFile(silence, '<configuration><root level="OFF"/></configuration>')
  const options = [
    ...java,
    `-Dlogback.configurationFile=${silence}`,
    '-cp',
    await apacheClassPath(version),
  ]
  const main = 'org.apache.zookeeper.server.quorum.QuorumPeerMain'
  return {
    command: ['java', ...options, main, file],
    channel: 'none',
    onExit(how, isKilled) {
      if (!isKilled) throw new Error(`Apache ZooKeeper has ended: ${how}`)
    },
  }
}

/** Starts a standalone server on this folder. Resolves once it serves. */
export async function startApacheZooKeeper(
  folder: string,
  how: ApacheSettings,
): Promise<ApacheServer> {
  const server = new ServiceProcess(await apacheLaunch(folder, how))
  const close = async (): Promise<void> => {
    await server.kill()
    await rm(folder, { recursive: true, force: true })
  }
  const port = how.settings.clientPort
  try {
    await untilServing(port)
  } catch (error) {
    await close()
    throw error
  }
  return { port, close }
}

export function untilServing(port: number): Promise<void> {
  return until(`a server at port ${port} serves`, async () => (await modeOf(port)) !== undefined)
}

/**
 * Returns the mode that `srvr` reports, or `undefined` if the server does not serve yet. Our own port for
 * clients answers, too.
 */
export async function modeOf(port: number): Promise<string | undefined> {
  const socket = connect(port, '127.0.0.1', () => socket.write('srvr'))
  // A server that has just started may accept a connection and never answer.
  socket.setTimeout(1_000, () => socket.destroy())
  let answer = ''
  socket.on('data', (chunk) => (answer += chunk.toString()))
  // The server refuses connections before it has started.
  await once(socket, 'close').catch(() => undefined)
  return /^Mode: (\w+)$/m.exec(answer)?.[1]
}
