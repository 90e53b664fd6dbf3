/** How the search for a database's password ends. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { machineClock } from '@conclave/runtime'
import { PostgresPasswords } from '../../../src/archive/postgres/postgres-passwords.ts'
import type { PostgresTable } from '../../../src/archive/url/postgres-options.ts'
import { resolveOptions } from '../../../src/options/options.ts'

const options = { dir: 'data', ensemble: 'standalone', backup: 'postgres://ada:fixed@db/shop' }
const server = { host: 'db', port: 5_432 }

function passwordsFrom(databasePassword: () => unknown): PostgresPasswords {
  const { archive } = resolveOptions({ ...options, databasePassword })
  return new PostgresPasswords((archive!.place as PostgresTable).login)
}

test('databasePassword must be a function, and is ignored without a database', () => {
  expect(() => resolveOptions({ ...options, databasePassword: 'hush' })).toThrow(
    'option databasePassword is a string: expected a function',
  )
  expect(resolveOptions({ ...options, backup: '', databasePassword: () => 'a' }).archive).toBeNull()
})

test.each([
  [() => Promise.reject(new Error('no role')), 'no role'],
  [() => undefined, 'it has returned undefined, but'],
  [() => ({ token: 'hush' }), 'it has returned an object, but'],
  [() => '\n', 'it has returned an empty string, but'],
])('a function that gives no password is named in the error: %#', async (ask, detail) => {
  await expect(passwordsFrom(ask).find(server)).rejects.toThrow(
    `the function databasePassword gives no password: repair it (${detail}`,
  )
})

test('after a failure, the previous password of that host is used', async () => {
  const answers = [' hush \n']
  const passwords = passwordsFrom(() => answers.pop())

  expect(await passwords.find(server)).toEqual({ password: ' hush ' })
  expect(await passwords.find(server)).toEqual({
    password: ' hush ',
    failure: expect.any(Error) as unknown,
  })
  await expect(passwords.find({ ...server, host: 'other' })).rejects.toThrow('no password')
})

describe('a function that hangs', () => {
  test('is given up, and its late answer serves the next connection', async () => {
    const timers = vi.spyOn(machineClock, 'after').mockImplementation((_, onDue) => {
      const timer = setImmediate(onDue)
      return () => clearImmediate(timer)
    })
    onTestFinished(() => timers.mockRestore())
    const answers: ((password: string) => void)[] = []
    const passwords = passwordsFrom(() => new Promise((resolve) => answers.push(resolve)))

    await expect(passwords.find(server)).rejects.toThrow('no answer within 4 s')
    answers[0]!('hush')
    expect(await passwords.find(server)).toMatchObject({ password: 'hush' })
  })

  test('does not delay closing', async () => {
    const passwords = passwordsFrom(() => new Promise(() => undefined))
    const found = passwords.find(server)
    passwords.close()

    await expect(found).rejects.toThrow('the peer has closed')
  })
})
