/** What differs between the servers on which the option `backup` is tried. */
import type { ChildProcess } from 'node:child_process'

export const bucketName = 'backups'
export const secrets = { right: 'the-secret-of-this-test', wrong: 'a-wrong-secret' }

/** A server that is starting. */
export interface Vendor {
  readonly child: ChildProcess
  /** Returns the option `backup` for `BUCKET/PREFIX`. */
  urlOf(path: string, endpoint: string): string
  /** Returns the variables with which a client presents this secret, and asks no metadata server. */
  credentialsOf(secret: string): Readonly<Record<string, string>>
  /** Rejects until the server answers. */
  createBucket(): Promise<unknown>
}

/** A server that answers. */
export interface Running extends Pick<Vendor, 'urlOf' | 'credentialsOf'> {
  readonly port: number
  /** Makes it accept connections, and answer nothing. */
  freeze(): void
  thaw(): void
  stop(): void
}
