/** `conclave` as a whole: help, completion, mistakes, closed pipes, signals, and `serve --check`. */
import { execFile } from 'node:child_process'
import { readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { CoordinationError } from 'conclave'
import { describe, expect, test } from 'vitest'
import { commandGroups } from '../src/commands/all-commands.ts'
import { exitCodeOf } from '../src/frame/exit-codes.ts'
import { run } from './captured-screen.ts'
import { startCommand } from './command-process.ts'
import { sharedPeer } from './shared-peer.ts'
import { folderWith } from './temporary-folder.ts'

const shared = sharedPeer()
const commands = commandGroups.flatMap((group) => group.commands)

describe('help', () => {
  test('lists every command, and shows flags and examples of each', async () => {
    const { code, out } = await run(['help'])

    expect(code).toBe(0)
    for (const { name, flags } of commands) {
      expect(out).toMatch(new RegExp(`^  ${name}\\b`, 'm'))
      const own = await run(['help', name])
      expect(own.out).toMatch(new RegExp(`^conclave ${name}\\b`))
      for (const flag of Object.keys(flags)) expect(own.out).toContain(`  --${flag}`)
      for (const line of own.out.split('\n')) expect(line.length, line).toBeLessThanOrEqual(130)
      if (name !== 'serve') expect(await run([name, '--help'])).toEqual(own)
    }
  })

  test('without a command it is misuse; --help is not', async () => {
    expect((await run([])).code).toBe(2)
    expect((await run(['--help'])).code).toBe(0)
    expect(await run(['get', '-h'])).toEqual(await run(['help', 'get']))
    await expect(run(['--json'])).rejects.toThrow('write a command after the flags')
  })
})

test.each([
  [['set', '/a', '-5'], 'unknown flag -5; if it is no flag, write -- before it'],
  [['get', '/a', '--jsn'], 'unknown flag --jsn; did you mean --json?'],
  [['get', '/a', '--to'], '--to needs a value: --to=HOST:PORT,…/PATH'],
  [['set', '/a', 'x', '--version', '-1'], '--version needs a value: --version=N'],
  [['get', '/a', '--json=yes'], '--json takes no value'],
  [['get'], 'get needs more; usage: conclave get PATH'],
  [['get', '/a', '/b'], 'unexpected argument /b for get; usage: conclave get PATH'],
  [
    ['lock', '/a', 'date'],
    'unexpected argument date for lock; usage: conclave lock PATH -- PROGRAM …',
  ],
])('%j is answered with what is wrong', async (args, message) => {
  const { code, notes } = await run(args)

  expect([code, notes.split('\n')[0]]).toEqual([2, `conclave: ${message}`])
})

test('bash completes commands and flags', async () => {
  const { out: script } = await run(['completion', 'bash'])
  const complete = async (...words: readonly string[]): Promise<string> => {
    const last = String(words.length)
    const typed = ['conclave', ...words].map((word) => `'${word}'`).join(' ')
    const asked = `COMP_WORDS=(${typed}); COMP_CWORD=${last}; _conclave; echo "\${COMPREPLY[*]}"`
    return (await promisify(execFile)('bash', ['-c', `${script}\n${asked}`])).stdout.trim()
  }

  expect(await complete('cr')).toBe('create')
  expect(await complete('create', '--s')).toBe('--sequential')
  expect(await complete('--json', 'watch', '--rec')).toBe('--recursive')
  expect(await complete('lock', '/a', '--', 'ls', '--')).toBe('')
  expect(await complete('serve', '--t')).toBe('--tls-cert --tls-key --tls-ca --tls-servername')
  expect((await run(['completion', 'zsh'])).out).toContain("'get:Prints the value of a znode'")
  expect((await run(['completion', 'fish'])).code).toBe(2)
})

test('a closed pipe ends a command quietly', async () => {
  const { session, to } = shared()
  const txn = session.txn()
  txn.create('/many')
  for (let index = 0; index < 3_000; index += 1)
    txn.create(`/many/${'x'.repeat(60)}${String(index)}`)
  await txn.commit()
  const { child, ended } = startCommand(['tree', '/many', '--to', to], {
    onOutput: () => child.stdout?.destroy(),
  })
  const { code, notes } = await ended

  expect([code, notes]).toEqual([0, ''])
})

test('a signal ends a command, its session, and its exit code says so', async () => {
  const { session, to } = shared()
  const { child, ended } = startCommand(['create', '/held', '--ephemeral', '--to', to], {
    onOutput: () => child.kill('SIGINT'),
  })

  expect((await ended).code).toBe(130)
  expect(await session.exists('/held', { read: 'linearizable' })).toBe(undefined)
})

describe('serve --check', () => {
  test('says what the peer would do, and starts nothing', async () => {
    const folder = await folderWith({ 'data/myid': '2\n' })
    const file = join(folder, 'zoo.cfg')
    const servers = [1, 2, 3].map((id) => `server.${String(id)}=127.0.0.1:${String(id)}001:1002\n`)
    await writeFile(file, `dataDir=${folder}/data\nclientPort=2999\n${servers.join('')}`)
    const check = ['serve', '--check', '--config', file]
    const refused = await startCommand(check).ended
    const { code, out } = await startCommand([...check, '--no-require-auth']).ended

    expect(refused.code).toBe(2)
    expect(refused.notes).toMatch(/requireAuth is missing.*--no-require-auth/)
    expect(code).toBe(0)
    expect(out).toContain('peer 2 of 3, voter\n')
    expect(out).toMatch(/^clients at \S+:2999$/m)
    expect(out).toContain('member 3 at 127.0.0.1:3001\n')
    expect(await readdir(join(folder, 'data'))).toEqual(['myid'])
  })

  test('finds an invalid option', async () => {
    const { code, notes } = await startCommand(['serve', '--check', '--host', 'no host']).ended

    expect(code).toBe(2)
    expect(notes).toContain('option zookeeper.host is "no host"')
  })
})

test.each([
  ['a missing znode', new CoordinationError('NO_NODE', ''), 1],
  ['an invalid path', new CoordinationError('BAD_ARGUMENT', ''), 2],
  ['no answer to a read', new CoordinationError('TIMEOUT', ''), 3],
  ['no answer to a write', new CoordinationError('TIMEOUT', '', { outcome: 'unknown' }), 4],
  ['a lost result', new CoordinationError('RESULT_LOST', '', { outcome: 'unknown' }), 4],
])('the exit code says what %s means', (_what, error, code) => {
  expect(exitCodeOf(error, code !== 3)).toBe(code)
})
