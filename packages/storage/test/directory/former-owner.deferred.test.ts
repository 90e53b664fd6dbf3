import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { isDead, ownProcessInNamespace } from '../../src/directory/former-owner.ts'

const own = ownProcessInNamespace()
const ended = { ...own, pid: spawnSync(process.execPath, ['--version']).pid }

test('a process is dead once it has ended, but not while it runs, or on another host', () => {
  const others = [ended, own, { ...ended, host: 'elsewhere' }, {}]

  expect(others.map((one) => isDead(one, []))).toEqual([true, false, false, false])
})

test('a process of another container is dead only if it has crashed with the lock of the directory', () => {
  const hidden = { ...ended, namespace: 'pid:[1]' }

  expect([isDead(hidden, []), isDead(hidden, [own]), isDead(hidden, [ended])]).toEqual([
    false,
    false,
    true,
  ])
})
