/** Connects commands to the ensemble given by `--to` or `--dir`. Sessions are opened lazily and reused. */
import type { Session } from 'conclave'
import type { ServiceOptions } from 'conclave/recipes'
import type { ConnectionOptions } from 'node:tls'
import { withoutPassword } from '../configuration/place-url.ts'
import { minSecretLength, pemIn, readText } from '../configuration/text-file.ts'
import type { PeerDirectory } from '../directory/peer-directory.ts'
import type { ZnodeReader } from '../directory/stopped-tree.ts'
import type { commonFlags } from './arguments.ts'
import type { Ensemble, FlagValues, Limits } from './command.ts'
import { openEither } from './either-port.ts'
import { targetOf, type Target } from './target.ts'

type CommonValues = FlagValues<typeof commonFlags>

/** The time between SIGTERM and SIGKILL for a child program after its lock or leadership is lost. */
export const graceMs = 2_000

export class Connection implements Ensemble {
  readonly servers: string
  readonly bucket: string | undefined
  readonly directory: PeerDirectory | undefined
  readonly #flags: CommonValues
  readonly #limits: Limits
  readonly #target: Target
  /** What the commands of a shell have in common. */
  readonly #shared: { readonly sessions: Map<string, Promise<Session>>; isService: boolean }

  constructor(flags: CommonValues, limits: Limits, shared?: Connection) {
    this.#target = shared === undefined ? targetOf(flags) : shared.#target
    const { servers, bucket, directory, type } = this.#target
    this.directory = directory
    this.servers = withoutPassword(servers)
    this.bucket = bucket
    this.#flags = flags
    this.#limits = limits
    this.#shared =
      shared === undefined ? { sessions: new Map(), isService: type === 'service' } : shared.#shared
  }

  get isService(): boolean {
    return this.#shared.isService
  }

  /** What else to try if nobody answers. */
  get advice(): string | undefined {
    return this.#target.advice
  }

  within(limits: Limits): Ensemble {
    return new Connection(this.#flags, limits, this)
  }

  session(): Promise<Session> {
    return this.#sessionOn(this.#target.servers)
  }

  newSession(): Promise<Session> {
    return this.#open(this.#target.servers)
  }

  async reader(): Promise<ZnodeReader> {
    const directory = this.#target.waitsForPeer ? undefined : this.directory
    return directory === undefined || (await directory.isRunning())
      ? this.session()
      : directory.tree()
  }

  rootSession(): Promise<Session> {
    return this.#sessionOn(this.#target.rootServers ?? this.#target.servers)
  }

  async relaySource(): Promise<string | ServiceOptions> {
    const { type, servers, waitsForPeer } = this.#target
    if (type !== 'servers') return this.#serviceAt(servers.replace(/^zk:\/\//, ''))
    if (!waitsForPeer) await this.directory?.assertRunning()
    return servers
  }

  async tls(): Promise<ConnectionOptions | undefined> {
    const { 'tls-ca': ca, 'tls-cert': cert, 'tls-key': key } = this.#flags
    if (ca === undefined && cert === undefined && key === undefined) return undefined
    return {
      ...(ca === undefined ? {} : { ca: await pemIn(ca, '--tls-ca: ') }),
      ...(cert === undefined ? {} : { cert: await pemIn(cert, '--tls-cert: ') }),
      ...(key === undefined ? {} : { key: await pemIn(key, '--tls-key: ') }),
    }
  }

  /** Closes the sessions. If that times out, they expire later. */
  async close(timeoutMs: number): Promise<void> {
    const closing = [...this.#shared.sessions.values()].map(async (opening) => {
      const session = await opening.catch(() => undefined)
      await session?.close({ timeoutMs }).catch(() => undefined)
    })
    await Promise.all(closing)
  }

  /** Returns the session on these servers. Opens another one if it has ended, or could not be opened. */
  async #sessionOn(servers: string): Promise<Session> {
    const last = this.#shared.sessions.get(servers)
    const session = await last?.catch(() => undefined)
    if (session?.alive.aborted === false) return session
    // Another call may have opened one meanwhile.
    const present = this.#shared.sessions.get(servers)
    if (present !== undefined && present !== last) return present
    const opening = this.#open(servers)
    this.#shared.sessions.set(servers, opening)
    return opening
  }

  async #open(servers: string): Promise<Session> {
    // Fail at once if the peer in `--dir` is stopped. `connect` would wait for it to start.
    if (!this.#target.waitsForPeer) await this.directory?.assertRunning()
    const { 'auth-file': authFile, 'jaas-file': jaasFile } = this.#flags
    const auth =
      authFile === undefined ? [] : [{ scheme: 'digest', proof: await proofIn(authFile) }]
    const sasl = jaasFile === undefined ? undefined : { jaasFile }
    // Suppress the warnings about waiting: the command reports the cause when `--timeout` expires.
    const options = { ...this.#limits, auth, sasl, graceMs, onWait: () => undefined }
    const onClientPort = async (signal: AbortSignal): Promise<Session> => {
      const { connect } = await import('./sessions.ts')
      return connect(servers, { ...options, signal, tls: await this.tls() })
    }
    const onPeerPort = async (signal: AbortSignal): Promise<Session> => {
      const { connectToService } = await import('conclave/recipes')
      const service = await this.#serviceAt(servers.replace(/^zk:\/\//, ''))
      const session = await connectToService(service, { ...options, signal })
      this.#shared.isService = true
      return session
    }
    if (this.isService) return onPeerPort(options.signal)
    const mayBeService = this.#target.type === 'either' && secretsInEnvironment() !== undefined
    return mayBeService
      ? openEither(onClientPort, onPeerPort, options)
      : onClientPort(options.signal)
  }

  async #serviceAt(ensemble: string): Promise<ServiceOptions> {
    const { 'tls-servername': servername } = this.#flags
    const secret = secretsInEnvironment()
    const tls = await this.tls()
    // `connectToService` names what is missing.
    return { ensemble, secret, tls: (tls && { ...tls, servername }) as ServiceOptions['tls'] }
  }
}

/** During a rotation, the variable has several secrets with commas between them. But a secret may also contain a comma. */
function secretsInEnvironment(): readonly string[] | undefined {
  const { SECRET = '' } = process.env
  const parts = SECRET.split(',').filter((one) => one.length >= minSecretLength)
  return SECRET === '' ? undefined : [...new Set([SECRET, ...parts])]
}

/** Reads `user:password` for digest authentication from `--auth-file`. */
async function proofIn(file: string): Promise<string> {
  return (await readText(file, { before: '--auth-file: ' })).trim()
}
