/** The spellings of the servers in `connect()`. */
import { describe, expect, test } from 'vitest'
import { resolve } from 'node:path'
import { parseConnectString } from '../../src/session/remote/connect-string.ts'

function parsed(text: string): string {
  const { servers, chroot } = parseConnectString(text)
  const names = servers.map((server) =>
    'host' in server ? `${server.host} ${String(server.port)}` : server.name,
  )
  return [...names, chroot.whole('/')].join()
}

describe('the servers of connect()', () => {
  test.each([
    ['zk://a:1,b:2/app', 'a 1,b 2,/app'],
    ['ZK://a:1', 'a 1,/'],
    ['zk://a,b:', 'a 2181,b 2181,/'],
    ['zk://a:1, b:2 ,c:3 /app', 'a 1,b 2,c 3,/app'],
    [' zk://a:1,b:2,\n', 'a 1,b 2,/'],
    ['zk://a:1/', 'a 1,/'],
    ['zk://a:1/app/', 'a 1,/app'],
    ['zk://[::1]:1,[fe80::1%eth0],10.0.0.1/app', '::1 1,fe80::1%eth0 2181,10.0.0.1 2181,/app'],
    ['zk://a:1/app,b:2/app', 'a 1,b 2,/app'],
    ['zk://a:1/app,b:2/app/,', 'a 1,b 2,/app'],
    ['zk://a:1/,b:2', 'a 1,b 2,/'],
  ])('%j is read as %j', (text, expected) => {
    expect(parsed(text)).toBe(expected)
  })

  test.each([
    ['zk://', /expected 'zk:\/\/host:2181/],
    ['zk://,', /expected 'zk:\/\/host:2181/],
    ['zk:///app', /expected 'zk:\/\/host:2181/],
    ['zk://a:1/app,b:2/other', /expected one path without a comma, after the last server/],
    ['zk://a:1/app,b:2', /expected one path without a comma/],
    ['zk://a:1/,b:2/app', /expected one path without a comma/],
    ['zk://a:1//', /correct its path/],
    ['zk://::1:2181', /IPv6 address in brackets, like \[::1\]:2181/],
    ['zk://a:x', /expected each as host:port/],
  ])('%j is refused', (text, message) => {
    expect(() => parsed(text)).toThrow(message)
  })

  test.each(['zk://user:secret@a:1', 'zk://a:1,user:secret@b:1/app', 'user:secret@a:1'])(
    'a password in %j is refused, and is not in the error',
    (text) => {
      expect(() => parsed(text)).toThrow(/^(?!.*secret).*option auth/)
    },
  )

  test.each([
    ['unix:/data/peer-1', '/data/peer-1,/'],
    ['unix:/data/peer-1/:/app/', '/data/peer-1,/app'],
    [' unix:/data/a,b@c:d\n', '/data/a,b@c:d,/'],
    ['unix:/data/a:/b:/app/x', '/data/a:/b,/app/x'],
    ['unix:///data/peer-1', '/data/peer-1,/'],
    ['unix:data/1', `${resolve('data/1')},/`],
    ['unix:.:/app', `${resolve('.')},/app`],
  ])('%j is the peer with this directory', (text, expected) => {
    expect(parsed(text)).toBe(expected)
  })

  test.each([
    ['unix:', /expected the directory of a running peer/],
    ['unix:/data/peer-1://', /correct its path/],
  ])('%j is refused', (text, message) => {
    expect(() => parsed(text)).toThrow(message)
  })

  test('an @ in the path is part of it', () => {
    expect(parsed('zk://a:1/@app')).toBe('a 1,/@app')
  })
})
