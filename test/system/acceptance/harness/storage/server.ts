/**
 * A real object store on loopback. It imitates S3, or what `CLOUD=google` or `CLOUD=azure` says. With `CLOUD=postgres` or
 * `CLOUD=pgbouncer`, it is a database.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { PostgresServer } from '../../../../support/postgres/postgres-server.ts'
import { freePorts } from '../../../../support/processes/free-ports.ts'
import { until } from '../../../../support/processes/waiting.ts'
import { Database } from './database.ts'
import { azurite, fakeGcs } from './emulators.ts'
import { s3Server } from './s3-servers.ts'
import { bucketName, secrets, type Running } from './vendor.ts'

export type Cloud = keyof typeof vendors | 'postgres' | 'pgbouncer'

const vendors = { s3: s3Server, google: fakeGcs, azure: azurite }
export const cloud = (process.env['CLOUD'] ?? 's3') as Cloud

export function isDatabase(kind: Cloud): kind is 'postgres' | 'pgbouncer' {
  return kind === 'postgres' || kind === 'pgbouncer'
}

export class Server {
  readonly endpoint: string
  /** The variables for a client. */
  readonly credentials: Readonly<Record<string, string>>
  readonly wrongCredentials: Readonly<Record<string, string>>
  readonly #running: Running

  constructor(running: Running) {
    this.#running = running
    this.endpoint = `http://127.0.0.1:${running.port}`
    this.credentials = running.credentialsOf(secrets.right)
    this.wrongCredentials = running.credentialsOf(secrets.wrong)
  }

  /** Starts a server with one empty bucket. */
  static async start(folder: string, kind = cloud): Promise<Server> {
    if (isDatabase(kind)) return new Server(await Database.start(kind === 'pgbouncer'))
    const [port = 0, ...others] = await freePorts(8)
    const vendor = await vendors[kind](folder, port, others)
    const { child } = vendor
    await once(child, 'spawn')
    const server = new Server({
      ...vendor,
      port,
      freeze: () => child.kill('SIGSTOP'),
      thaw: () => child.kill('SIGCONT'),
      stop: () => child.kill('SIGKILL'),
    })
    const create = (): Promise<boolean> =>
      vendor.createBucket().then(
        () => true,
        () => false,
      )
    await until('the server answers', create, 180_000).catch((error: unknown) => {
      server.stop()
      throw error
    })
    return server
  }

  /** Throws for an object store. */
  get postgres(): PostgresServer {
    assert(this.#running instanceof Database, 'this program needs CLOUD=postgres')
    return this.#running.postgres
  }

  urlOf(prefix: string, bucket = bucketName, endpoint = this.endpoint): string {
    return this.#running.urlOf(`${bucket}/${prefix}`, endpoint)
  }

  /** Makes the server accept connections, and answer nothing, until the returned function is called. */
  freeze(): () => void {
    this.#running.freeze()
    return () => this.#running.thaw()
  }

  stop(): void {
    this.#running.stop()
  }
}
