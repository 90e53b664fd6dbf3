/** A real object store on loopback. It imitates S3, or what `CLOUD=google` or `CLOUD=azure` says. */
import { once } from 'node:events'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { until } from '../../../support/processes/waiting.ts'
import { azurite, fakeGcs } from './emulators.ts'
import { s3Server } from './s3-servers.ts'
import { bucketName, secrets, type Vendor } from './vendor.ts'

const vendors = { s3: s3Server, google: fakeGcs, azure: azurite }
export const cloud = (process.env['CLOUD'] ?? 's3') as keyof typeof vendors

export class Server {
  readonly endpoint: string
  /** The variables for a client. */
  readonly credentials: Readonly<Record<string, string>>
  readonly wrongCredentials: Readonly<Record<string, string>>
  readonly #vendor: Vendor

  constructor(vendor: Vendor, port: number) {
    this.#vendor = vendor
    this.endpoint = `http://127.0.0.1:${port}`
    this.credentials = vendor.credentialsOf(secrets.right)
    this.wrongCredentials = vendor.credentialsOf(secrets.wrong)
  }

  /** Starts a server with one empty bucket. */
  static async start(folder: string): Promise<Server> {
    const [port = 0, ...others] = await freePorts(8)
    const vendor = await vendors[cloud](folder, port, others)
    await once(vendor.child, 'spawn')
    const server = new Server(vendor, port)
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

  urlOf(prefix: string, bucket = bucketName, endpoint = this.endpoint): string {
    return this.#vendor.urlOf(`${bucket}/${prefix}`, endpoint)
  }

  /** Makes the server accept connections, and answer nothing, until the returned function is called. */
  freeze(): () => void {
    this.#vendor.child.kill('SIGSTOP')
    return () => this.#vendor.child.kill('SIGCONT')
  }

  stop(): void {
    this.#vendor.child.kill('SIGKILL')
  }
}
