/**
 * `join` as applications call it: also with the address of servers, and with credentials, TLS and an ACL. The recipes
 * know nothing of these. They get a function that opens sessions.
 */
import { emitWarning } from 'node:process'
import type { AclLine, Call, Session } from '@conclave/core'
import {
  join as joinSource,
  joinKeys,
  openerOf,
  type App,
  type AppOptions,
  type OpeningOptions,
  type SessionSource,
} from '@conclave/recipes'
import { badSecretOption, checkOptions } from '@conclave/runtime'
import { defaultAclOf, withDefaultAcl } from '../session/default-acl.ts'
import { connect } from '../session/remote/connect.ts'
import {
  authOption,
  resolveConnect,
  type ConnectOptions,
} from '../session/remote/connect-options.ts'

/** Options of `join`. `signal` and `timeoutMs` limit the wait for the first session. */
export interface JoinOptions extends AppOptions {
  /**
   * The ACL of every znode that the app creates, including missing parents of its path. Znodes that exist keep theirs.
   * It must allow all processes of the service everything. Default: every session may do everything.
   */
  readonly acl?: readonly AclLine[] | undefined
  /** Identities of each session, as for `connect`. They work with every source, also with a peer. Default: none. */
  readonly auth?: ConnectOptions['auth']
  /** The SASL user, as for `connect`. Only if the source is an address. Default: no SASL. */
  readonly sasl?: ConnectOptions['sasl']
  /** Connects with TLS, as for `connect`. Only if the source is an address. Default: no TLS. */
  readonly tls?: ConnectOptions['tls']
}

type Opener = (options: OpeningOptions) => Promise<Session>
type Access = Pick<JoinOptions, 'auth' | 'sasl' | 'tls'>

/**
 * Joins the processes that coordinate at `path`, such as `/billing`. Opens a session, and another one whenever it ends.
 *
 * `source` is a peer, the address of servers as for `connect`, or a function that returns a session. Rejects if the
 * first session cannot be opened.
 */
export async function join(
  source: SessionSource | string,
  path: string,
  options: JoinOptions = {},
): Promise<App> {
  checkOptions(options, [...joinKeys, 'acl', 'auth', 'sasl', 'tls'], 'join()')
  const { acl, auth, sasl, tls } = options
  // By name: a rest pattern would drop inherited options, such as the getters of a class.
  const others: AppOptions = Object.fromEntries(
    joinKeys.map((key) => [key, options[key as keyof AppOptions]]),
  )
  const access = { auth, sasl, tls }
  const open = typeof source === 'string' ? connecting(source, access) : opening(source, access)
  if (others.clock === undefined && typeof source === 'object' && 'hasVirtualTime' in source) {
    emitWarning(
      `the app at ${path} has joined a peer of conclave/testing with the real clock, so advance() does not reach its jobs and timeouts; pass { clock: group.clock } to join()`,
      'ConclaveTestWarning',
    )
  }
  if (acl === undefined) return joinSource(open, path, others)
  const lines = defaultAclOf(acl)
  return joinSource(async (given) => withDefaultAcl(await open(given), lines), path, others)
}

function connecting(servers: string, access: Access): Opener {
  // Now, because with `waitForSession: false` no caller would get the error.
  if (Object.values(access).some((one) => one !== undefined)) resolveConnect(servers, access)
  return async (options) => {
    const session = await connect(servers, { ...options, ...access })
    // Only the reply to a request says that a server wants credentials.
    return access.sasl === undefined
      ? prepared(session, options, (call) => session.sync(call))
      : session
  }
}

function opening(source: SessionSource, access: Access): Opener {
  const open = openerOf(source)
  for (const key of ['sasl', 'tls'] as const) {
    if (access[key] === undefined) continue
    const advice =
      'it needs the address of servers as the source; a session of a peer gets its identity from the option auth'
    throw badSecretOption(key, access[key], advice)
  }
  const proofs = authOption(access.auth)
  if (proofs.length === 0) return open
  return async (options) => {
    const session = await open(options)
    return prepared(session, options, async (call) => {
      for (const { scheme, proof } of proofs) await session.authenticate(scheme, proof, call)
    })
  }
}

/** Returns the session after a first step, and closes it if that fails. The app replaces one that has expired. */
async function prepared(
  session: Session,
  { signal, timeoutMs }: Call,
  step: (call: Call) => Promise<unknown>,
): Promise<Session> {
  try {
    await step({ signal, timeoutMs })
    return session
  } catch (error) {
    if (session.state === 'expired') return session
    session.close().catch(() => undefined)
    throw error
  }
}
