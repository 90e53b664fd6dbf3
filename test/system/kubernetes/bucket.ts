/** The cluster's bucket: a real MinIO on loopback, which each pod reaches at the same port of its own loopback. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect, type Server as Listener } from 'node:net'
import { pipeline } from 'node:stream'
import { Server } from '../acceptance/harness/storage/server.ts'
import { documented } from './commands.ts'
import { stateFolder } from './control-plane.ts'

const secret = crypto.randomUUID()
let server: Server | undefined

/** Creates the secret of single.yaml, which makes the registry's bucket its backup. */
export async function createBackupSecret(): Promise<void> {
  writeVariables('backup.env', {
    BACKUP: server!.urlOf('shop'),
    SECRET: secret,
    ...server!.credentials,
  })
  await documented('create secret generic shop-backup')
}

/** Starts the server, and creates the secret of kubernetes.yaml, which makes it the ensemble. */
export async function createRegistry(): Promise<void> {
  server = await Server.start(stateFolder)
  const variables = { ENSEMBLE: server.urlOf('shop'), SECRET: secret }
  writeVariables('shop.env', { ...variables, ...server.credentials })
  await documented('create secret generic shop-env')
}

function writeVariables(file: string, variables: Readonly<Record<string, string>>): void {
  const lines = Object.entries(variables).map(([name, value]) => `${name}=${value}\n`)
  writeFileSync(file, lines.join(''))
}

/** Forwards the server's port from a network namespace, if there is a bucket. */
export async function forwardBucket(network: string): Promise<Listener | undefined> {
  if (server === undefined) return undefined
  const port = Number(new URL(server.endpoint).port)
  // A socket stays in the namespace in which it was opened, even if another process takes it over.
  const script = `const listener = net.createServer().listen(${port}, '127.0.0.1', () => process.send('', listener))`
  const words = [`--net=/run/netns/${network}`, process.execPath, '--eval', script]
  const opener = spawn('nsenter', words, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
  const [, listener] = (await once(opener, 'message')) as [string, Listener]
  opener.kill()
  return listener.on('connection', (pod) =>
    pipeline(pod, connect(port, '127.0.0.1'), pod, () => undefined),
  )
}
