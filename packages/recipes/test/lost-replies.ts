/** A session whose writes lose some of their replies, as a connection that breaks does. */
import { CoordinationError, type Session } from 'conclave'

/** What happens to one write: it succeeds, its reply is lost, or the request itself is lost. */
export type Fate = 'answered' | 'reply-lost' | 'request-lost'

const writes = ['create', 'set', 'delete', 'commit', 'batch']

/** Returns the session with other fates for its writes. `draw` is called once for each write. */
export function losingReplies(session: Session, draw: () => Fate): Session {
  return wrap(session, draw)
}

function wrap<T extends object>(target: T, draw: () => Fate): T {
  const proxy: T = new Proxy(target, {
    get(_, name) {
      const member: unknown = Reflect.get(target, name, target)
      if (typeof member !== 'function') return member
      if (typeof name === 'string' && writes.includes(name) && !isStep(target, name)) {
        return async (...args: unknown[]) => {
          const fate = draw()
          if (fate === 'request-lost') throw lost(name)
          const result: unknown = await Reflect.apply(member, target, args)
          if (fate === 'reply-lost') throw lost(name)
          return result
        }
      }
      return (...args: unknown[]) => {
        const result: unknown = Reflect.apply(member, target, args)
        if (result === target) return proxy
        return name === 'txn' ? wrap(result as object, draw) : result
      }
    },
  })
  return proxy
}

/** Returns true for `create`, `set` and `delete` of a transaction: only its commit is a write. */
function isStep(target: object, name: string): boolean {
  return name !== 'commit' && 'commit' in target
}

function lost(call: string): CoordinationError {
  return new CoordinationError('RESULT_LOST', `${call} failed: the test has lost its result`, {
    outcome: 'unknown',
  })
}
