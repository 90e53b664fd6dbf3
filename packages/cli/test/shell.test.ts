/** `conclave shell` from a pipe, and its completion. */
import { readFile } from 'node:fs/promises'
import { expect, test, vi } from 'vitest'
import { run, type Output } from './captured-screen.ts'
import { sharedPeer } from './shared-peer.ts'
import { commandGroups } from '../src/commands/all-commands.ts'
import type { Ensemble } from '../src/frame/command.ts'
import { completionsOf } from '../src/shell/line-completion.ts'
import { wordsOf } from '../src/shell/line-words.ts'

const shared = sharedPeer()
const type = (...lines: readonly string[]): Promise<Output> =>
  run(['shell', '--to', shared().to], { input: `${lines.join('\n')}\n` })

test('a script in UTF-16 is read', async () => {
  const input = Buffer.from('\uFEFFcreate /saved größe\r\nget /saved\r\nrm /saved\r\n', 'utf16le')

  expect(await run(['shell', '--to', shared().to], { input })).toMatchObject({
    code: 0,
    out: '/saved\ngröße\n/saved\n',
  })
})

test('a script in ISO-8859-1 ends at the first line that does not decode, and may have comments', async () => {
  const input = Buffer.from('# größe\ncreate /misread größe\n', 'latin1')
  const { code, notes } = await run(['shell', '--to', shared().to], { input })

  expect([code, notes]).toEqual([2, expect.stringContaining('save it as UTF-8')])
  expect((await type('get /misread')).notes).toContain('/misread')
})

test('all commands run in one session', async () => {
  const lines = [
    '# a comment',
    "create /mine 'two words' --ephemeral",
    'get /mine',
    'ls / --json',
    'exit',
    'get /none',
  ]
  const { code, out, notes } = await type(...lines)

  expect([code, notes]).toEqual([0, ''])
  expect(out).toMatch(/^\/mine\ntwo words\n\{"path":"\/mine",/)
  expect(await shared().session.exists('/mine', { read: 'linearizable' })).toBe(undefined)
})

test('a watch after other commands does not begin with a gap', async () => {
  const { session, to } = shared()
  await session.create('/watched')
  let shown = ''
  const lines = async function* (): AsyncGenerator<Buffer> {
    yield Buffer.from('stat /watched\n')
    await vi.waitUntil(() => shown !== '', 60_000)
    await session.create('/elsewhere')
    shown = ''
    yield Buffer.from('watch /watched --count 1\n')
    await vi.waitUntil(async () => {
      await session.set('/watched', 'x')
      return shown !== ''
    }, 60_000)
  }
  const onOutput = (out: string): void => void (shown = out)
  const { code, out } = await run(['shell', '--to', to], { input: lines(), onOutput })

  expect([code, out.trimEnd().split('\n').at(-1)]).toEqual([0, 'changed /watched'])
})

test('ends at the first command that fails', async () => {
  const { code, out, notes } = await type('get /none', 'create /never')

  expect([code, out]).toEqual([1, ''])
  expect(notes).toContain('/none')
  expect((await type('gte /a')).notes).toContain('unknown command gte; did you mean get?')
  expect((await type('get "/a')).code).toBe(2)
  expect((await type('get /a --to other:1')).code).toBe(2)
})

test('a value cannot come from stdin, which has the next lines', async () => {
  const { code, out, notes } = await type('create /unread -', 'ls /')

  expect([code, out]).toEqual([2, ''])
  expect(notes).toContain('write the value itself')
  expect(await shared().session.exists('/unread', { read: 'linearizable' })).toBe(undefined)
})

test('words can have quotes and backslashes', () => {
  expect(wordsOf(String.raw`set /a  'x "y"' "a\"b" c\ d '' e'f'g`)).toEqual([
    ...['set', '/a', 'x "y"', 'a"b', 'c d', '', 'efg'],
  ])
})

test('completes commands, flags and paths', async () => {
  const { session } = shared()
  await session.create('/done/one two', '', { parents: true })
  await session.create('/done/other')
  const commands = commandGroups.flatMap((group) => group.commands)
  const ensemble: Ensemble = {
    servers: '',
    bucket: undefined,
    isService: false,
    directory: undefined,
    session: async () => session,
    reader: async () => session,
    newSession: async () => session,
    rootSession: async () => session,
    relaySource: async () => '',
    tls: async () => undefined,
    within: () => ensemble,
  }
  const complete = async (line: string) => (await completionsOf(line, commands, ensemble))[0]

  expect(await complete('cr')).toEqual(['create '])
  expect(await complete('rm /done --re')).toEqual(['--recursive '])
  expect(await complete('get /do')).toEqual(['/done'])
  expect(await complete('get /done/o')).toEqual([String.raw`/done/one\ two`, '/done/other'])
  expect(await complete(String.raw`get /done/one\ t`)).toEqual([String.raw`/done/one\ two`])
  expect(await complete('get /none/a')).toEqual([])
})

test('the session in docs/command-line.md is what a newcomer sees', async () => {
  const page = await readFile(new URL('../../../docs/command-line.md', import.meta.url), 'utf8')
  const [, transcript = ''] = /^\$ conclave shell\n([^`]*)^```/m.exec(page) ?? []
  const prompt = 'conclave> '
  const lines = transcript.split(/^/m)
  const typed = lines
    .filter((line) => line.startsWith(prompt))
    .map((line) => line.slice(prompt.length))
  const { code, out, notes } = await run(['shell', '--to', shared().to], { input: typed.join('') })

  expect(typed.length).toBeGreaterThan(5)
  expect([code, notes]).toEqual([0, ''])
  expect(out).toBe(lines.filter((line) => !line.startsWith(prompt)).join(''))
})

test('the table in docs/command-line.md has every command', async () => {
  const page = await readFile(new URL('../../../docs/command-line.md', import.meta.url), 'utf8')
  const named = [...page.matchAll(/^\| ([^|]+) \|/gm)].flatMap(([, cell = '']) =>
    [...cell.matchAll(/`([a-z][a-z-]*)\b[^`]*`/g)].map((match) => match[1]),
  )
  const names = commandGroups.flatMap((group) => group.commands.map(({ name }) => name))

  expect([...new Set(named)].sort()).toEqual(names.sort())
})
