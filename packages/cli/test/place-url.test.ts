/** No command prints the password in a database's URL. */
import { expect, test } from 'vitest'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { withoutPassword, withoutPasswordsOf } from '../src/configuration/place-url.ts'
import { run } from './captured-screen.ts'

test.each([
  ['postgres://ada:hush@db:5432/shop?sslmode=require', 'postgres://db:5432/shop'],
  ['postgresql://ada:hush@ /hush@[::1]:5432/shop', 'postgresql://[::1]:5432/shop'],
  ['postgres://db/shop?password=hush', 'postgres://db/shop'],
  ['postgres://db/shop?password=hush@hush', 'postgres://…'],
  ['postgres://ada:hush', 'postgres://…'],
  ['no postgres://ada:hush@db/shop; try this', 'no postgres://db/shop; try this'],
  ['s3://bucket/a@b?region=eu', 's3://bucket/a@b?region=eu'],
])('%s is shown as %s', (text, shown) => {
  expect(withoutPassword(text)).toBe(shown)
})

test.each([
  ['postgres://ada:hush@db/shop', 'no /srv/postgres:/ada:hush@db', 'no /srv/postgres:/db'],
  ['--dir=postgres://ada:a b//c@db', 'no postgres:/ada:a b/c@db', 'no postgres:/db'],
  ['postgres://db/a?password=hush&b=1', 'postgres:/db/a?password=hush&b=1', 'postgres:/db/a…&b=1'],
  ['postgres://a:b@db', 'postgres://db?conclave.prefix=b', 'postgres://db?conclave.prefix=b'],
])('after the argument %s, the message %s is shown as %s', (arg, text, shown) => {
  expect(withoutPasswordsOf([arg], text)).toBe(shown)
})

const url = `postgres://ada:hush=@127.0.0.1:${String(await freePorts(1))}/shop`

test.each([
  'jobs URL',
  'serve URL',
  'backups URL list',
  'status URL#',
  'shell --to URL',
  'backups restore monday.backup URL',
  'backups export monday.backup URL',
  'inspect URL',
  'status --dir URL',
])('conclave %s fails without the password', async (line) => {
  const args = line.replace('URL', url).split(' ')
  const { code, out, notes } = await run(args, { input: 'ls / --dir other\n' })

  expect(code).not.toBe(0)
  expect(out + notes).not.toContain('hush')
})
