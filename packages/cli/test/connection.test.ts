/** The servers that `--to` names. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Connection } from '../src/frame/connection.ts'

function connectionTo(to: string): Connection {
  return new Connection({ to } as never, { timeoutMs: 1, signal: AbortSignal.abort() })
}

function serversOf(to: string): string {
  return connectionTo(to).servers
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

test.each([
  ['s3://bucket/shop', true],
  ['dns://shop.internal:7000?name=shop', true],
  ['srv://127.0.0.1:8600/shop', true],
  ['a:7000,b:7000?name=shop', true],
  ['a:7000,b:7000', false],
  ['a:2181/what?', false],
])('%s is known to be a service: %s', (to, isService) => {
  expect(connectionTo(to).isService).toBe(isService)
})

test.each([
  ['unix:/data/peer', 'unix:/data/peer'],
  ['unix:/data/peer:/app', 'unix:/data/peer:/app'],
  ['unix:2181/app', 'zk://unix:2181/app'],
])('%s means %s', (to, servers) => {
  expect(serversOf(to)).toBe(servers)
})

test('without a target, a command uses the peer in .conclave if there is one', () => {
  const project = mkdtempSync(join(tmpdir(), 'conclave-project-'))
  const cwd = vi.spyOn(process, 'cwd').mockReturnValue(project)
  onTestFinished(() => {
    cwd.mockRestore()
    rmSync(project, { recursive: true })
  })

  expect(serversOf('')).toBe('zk://127.0.0.1:2181')
  mkdirSync(join(project, '.conclave'))
  expect(serversOf('')).toBe(`unix:${join(project, '.conclave')}`)
  expect(serversOf('a:2181')).toBe('zk://a:2181')
})
