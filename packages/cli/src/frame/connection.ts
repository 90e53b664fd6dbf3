/** Connects commands to the ensemble given by `--to` or `--dir`. Sessions are opened lazily and reused. */
import type { Session } from 'conclave'
import type { ServiceOptions } from 'conclave/recipes'
import { emitWarning } from 'node:process'
import type { ConnectionOptions } from 'node:tls'
import { minSecretLength, pemIn, readAnyText } from '../configuration/text-file.ts'
import { UsageError } from '../configuration/usage.ts'
import { PeerDirectory } from '../directory/peer-directory.ts'
import type { ZnodeReader } from '../directory/stopped-tree.ts'
import type { commonFlags } from './arguments.ts'
import type { Ensemble, FlagValues, Limits } from './command.ts'

type CommonValues = FlagValues<typeof commonFlags>

/** The port of `conclave serve` without flags. */
const defaultServers = '127.0.0.1:2181'

/** The time between SIGTERM and SIGKILL for a child program after its lock or leadership is lost. */
export const graceMs = 2_000

export class Connection implements Ensemble {
  readonly servers: string
  readonly bucket: string | undefined
  readonly directory: PeerDirectory | undefined
  readonly #flags: CommonValues
  readonly #limits: Limits
  readonly #sessions: Map<string, Promise<Session>>

  constructor(flags: CommonValues, limits: Limits, shared?: Connection) {
    const { to, dir } = flags
    if (to !== undefined && dir !== undefined) throw new UsageError('pass --to or --dir, not both')
    this.directory = shared?.directory ?? (dir === undefined ? undefined : new PeerDirectory(dir))
    this.servers = this.directory === undefined ? serversFrom(to) : `unix:${this.directory.dir}`
    this.bucket = /^\s*(s3|gs|az|file):\//i.test(this.servers) ? this.servers : undefined
    this.#flags = flags
    this.#limits = limits
    this.#sessions = shared === undefined ? new Map<string, Promise<Session>>() : shared.#sessions
  }

  /** True if nothing says where the ensemble is. */
  get usesDefault(): boolean {
    return this.directory === undefined && !(this.#flags.to ?? process.env['CONCLAVE_TO'])
  }

  within(limits: Limits): Ensemble {
    return new Connection(this.#flags, limits, this)
  }

  session(): Promise<Session> {
    return this.#sessionOn(this.servers)
  }

  newSession(): Promise<Session> {
    return this.#open(this.servers)
  }

  async reader(): Promise<ZnodeReader> {
    const { directory } = this
    return directory === undefined || (await directory.isRunning())
      ? this.session()
      : directory.tree()
  }

  rootSession(): Promise<Session> {
    if (this.directory !== undefined || this.bucket !== undefined) return this.session()
    // Strip the chroot, such as `/app` in `zk://host:2181/app`.
    return this.#sessionOn(this.servers.replace(/([^:/])\/[^,]*$/, '$1'))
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
    const closing = [...this.#sessions.values()].map(async (opening) => {
      const session = await opening.catch(() => undefined)
      await session?.close({ timeoutMs }).catch(() => undefined)
    })
    await Promise.all(closing)
  }

  /** Returns the session on these servers. Opens another one if it has ended, or could not be opened. */
  async #sessionOn(servers: string): Promise<Session> {
    const last = this.#sessions.get(servers)
    const session = await last?.catch(() => undefined)
    if (session?.alive.aborted === false) return session
    // Another call may have opened one meanwhile.
    const present = this.#sessions.get(servers)
    if (present !== undefined && present !== last) return present
    const opening = this.#open(servers)
    this.#sessions.set(servers, opening)
    return opening
  }

  async #open(servers: string): Promise<Session> {
    // Fail at once if the peer in `--dir` is stopped. `connect` would wait for it to start.
    await this.directory?.assertRunning()
    const { 'auth-file': authFile, 'jaas-file': jaasFile } = this.#flags
    const auth =
      authFile === undefined ? [] : [{ scheme: 'digest', proof: await proofIn(authFile) }]
    const sasl = jaasFile === undefined ? undefined : { jaasFile }
    // Suppress the warnings about waiting: the command reports the cause when `--timeout` expires.
    const options = { ...this.#limits, auth, sasl, graceMs, onWait: () => undefined }
    if (this.bucket !== undefined) {
      const { connectToService } = await import('conclave/recipes')
      return connectToService(await this.#serviceAt(this.bucket), options)
    }
    const { connect } = await import('conclave')
    return connect(servers, { ...options, tls: await this.tls() })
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

function serversFrom(to = process.env['CONCLAVE_TO']): string {
  const servers = to === undefined || to === '' ? defaultServers : to
  // Reject `user:password@host`, because commands print the servers. An @ is legal in a path, as in `host:2181/a@b`. A
  // password with a slash, as in `user:pa/ss@host`, differs from that by its non-numeric "port".
  if (/^[^/]*(@|:\d*[^\d\s\]:,/][^\]:,/]*\/.*@)/.test(servers.replace(/^\s*\w+:\/\//, ''))) {
    throw new UsageError('--to has a user and a password before an @: put them into --auth-file')
  }
  return servers.includes('://') ? servers : `zk://${servers}`
}

/** Reads `user:password` for digest authentication from `--auth-file`. */
async function proofIn(file: string): Promise<string> {
  const { text, encoding } = await readAnyText(file, { before: '--auth-file: ' })
  if (encoding !== 'ISO-8859-1') return text.trim()
  // Keep the lossy decoding of earlier versions, because existing ACLs may contain the resulting identity.
  emitWarning(
    `--auth-file: ${file} is not text in UTF-8, so its letters beyond ASCII are lost, and other clients get another identity from this password`,
    {
      type: 'ConclaveWarning',
      detail: 'See node_modules/conclave/docs/warnings.md#password-files',
    },
  )
  return Buffer.from(text, 'latin1').toString().trim()
}
