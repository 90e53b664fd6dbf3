/** A name from a visitor stays text: in errors, in warnings, and in the commands and statements that they suggest. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { onOneLine, shellWord } from '@conclave/core/internal'
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { warn } from '@conclave/runtime'
import { expect, test } from 'vitest'
import { postgresFailure } from '../src/archive/postgres/postgres-errors.ts'
import type { PostgresTable } from '../src/archive/url/postgres-options.ts'

const name = 'ada\nINFO \u001b[2K\u009b\u202e é'
const shown = String.raw`ada\nINFO \x1b[2K\x9b\u202e é`

test("a lock's timeout has its name on one line", async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const held = await app.acquire(name)
  const error = await app
    .lock(name, () => {}, { timeoutMs: 1 })
    .catch((thrown: unknown) => thrown as Error)

  await held.release()
  expect(error).toMatchObject({ code: 'TIMEOUT' })
  expect(error?.message).toContain(shown)
  expect(error?.stack).not.toMatch(/^INFO/m)
})

test('a warning is one line', async () => {
  const warned = once(process, 'warning')
  warn('CONCLAVE_WORK_FAILED', `${name} failed`)

  expect(await warned).toMatchObject([{ message: `${shown} failed` }])
})

test('a shell reads a quoted word as its text', () => {
  const texts = ['', '/a/b', 'Q1 (a).csv', "it's", '$(echo a)`echo b`', 'a&b=*?~#;\\', `'\\${name}`]
  const words = texts.map(shellWord).join(' ')
  const read = execFileSync('bash', ['-c', `printf '%s\\0' ${words}`], { encoding: 'utf8' })

  expect(read.split('\0')).toEqual([...texts, ''])
  expect(onOneLine(words)).toBe(words)
  expect(shellWord('/shop/once/import-7')).toBe('/shop/once/import-7')
})

test('a suggested statement quotes the names of the URL', () => {
  const login = { user: 'a"b\\c', database: 'd"; --' }
  const place = { login, schema: 'user', table: 'objects' } as PostgresTable
  const adviceAt = (severity: string): string =>
    postgresFailure(Object.assign(new Error('denied'), { code: '42501', severity }), place, false)
      .message

  expect(adviceAt('FATAL')).toContain('GRANT CONNECT ON DATABASE "d""; --" TO "a""b\\c"')
  expect(adviceAt('ERROR')).toContain('DELETE ON "user"."objects" TO "a""b\\c"')
})
