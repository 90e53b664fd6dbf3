/** A view of a session that creates znodes with an ACL, unless the call names another one. */
import { CoordinationError, type AclLine, type Session, type Transaction } from '@conclave/core'
import { checkAcl, publicAcl } from '../options/call-arguments.ts'

/** Returns a checked copy of an ACL. Throws `BAD_ARGUMENT`. */
export function defaultAclOf(acl: unknown): readonly AclLine[] {
  const lines = publicAcl(checkAcl(acl))
  if (lines.length > 0) return lines
  throw new CoordinationError('BAD_ARGUMENT', 'acl is empty: pass at least one line')
}

/**
 * Returns a view of the session whose `create`, also in a transaction, uses `acl` unless the call names another ACL.
 * Pass it to a recipe such as `new Lock(…)`; `join` has the option `acl` for this. Throws `BAD_ARGUMENT`.
 */
export function withDefaultAcl(session: Session, acl: readonly AclLine[]): Session {
  const lines = defaultAclOf(acl)
  const protect = <Options extends { readonly acl?: unknown; readonly signal?: unknown }>(
    options: Options | undefined,
  ) =>
    // Pass invalid options on for the session to reject. Copy `signal` by name, because a spread drops inherited
    // getters.
    typeof (options ?? {}) === 'object'
      ? { ...options, signal: options?.signal, acl: options?.acl ?? lines }
      : options
  const transaction = (txn: Transaction): Transaction =>
    overriding(txn, {
      create: (path, data, options) => txn.create(path, data, protect(options) as typeof options),
    })
  return overriding(session, {
    create: (path, data, options) => session.create(path, data, protect(options) as typeof options),
    ...(session.batch && {
      batch: (path, data, call) =>
        (session as Required<Session>).batch(path, data, { ...call, acl: lines }),
    }),
    txn: () => transaction(session.txn()),
  })
}

/**
 * Returns a proxy of `target` with some methods overridden. Methods that return `this` return the proxy, for chaining.
 */
function overriding<T extends object>(target: T, methods: Partial<T>): T {
  const proxy: T = new Proxy(target, {
    get(_, key) {
      const value: unknown = Reflect.get(Object.hasOwn(methods, key) ? methods : target, key)
      if (typeof value !== 'function' || key === 'constructor') return value
      return (...args: unknown[]): unknown => {
        const result: unknown = Reflect.apply(value, target, args)
        return result === target ? proxy : result
      }
    },
  })
  return proxy
}
