/** The servers that `--to` names. */
import { expect, test } from 'vitest'
import { Connection } from '../src/frame/connection.ts'

function serversOf(to: string): string {
  return new Connection({ to } as never, { timeoutMs: 1, signal: AbortSignal.abort() }).servers
}

test.each(['zk://user:hunter2@a', 'user:hunter2/x@a', 'a:1,user:hunter2@b'])(
  'the password in %s is refused, and not shown',
  (to) => {
    expect(() => serversOf(to)).toThrow(/^--to has a user and a password before an @: [^:]*$/)
  },
)

test.each(['zk://a:2181,b:2181/x@y', 'zk://[fe80::a]/x@y'])(
  'the path of %s may have an @',
  (to) => {
    expect(serversOf(to)).toBe(to)
  },
)
