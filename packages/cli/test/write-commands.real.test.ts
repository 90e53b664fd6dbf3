/** The commands that write, watch and search, on a peer. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { run, type CaptureOptions, type Output } from './captured-screen.ts'
import { sharedPeer } from './shared-peer.ts'

const shared = sharedPeer()
const ask = (...args: readonly string[]): Promise<Output> => run(['--to', shared().to, ...args])
const askWith = (options: CaptureOptions, ...args: readonly string[]): Promise<Output> =>
  run(['--to', shared().to, ...args], options)

async function read(path: string): Promise<string | undefined> {
  const found = await shared().session.find(path, { read: 'linearizable' })
  return found && Buffer.from(found.data).toString('latin1')
}

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'conclave-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}

describe('create, set and rm', () => {
  test('print the path, or in JSON also the zxid', async () => {
    const zxid = expect.stringMatching(/^\d+:\d+$/) as string

    expect(await ask('create', '/w', 'one')).toEqual({ code: 0, out: '/w\n', notes: '' })
    expect(await ask('set', '/w', 'two')).toEqual({ code: 0, out: '/w\n', notes: '' })
    expect(await read('/w')).toBe('two')
    expect(JSON.parse((await ask('set', '/w', '', '--json')).out)).toEqual({ path: '/w', zxid })
    expect(await read('/w')).toBe('')
    expect(JSON.parse((await ask('rm', '/w', '--json')).out)).toEqual({ path: '/w', zxid })
    expect(await read('/w')).toBe(undefined)
    expect(JSON.parse((await ask('create', '/w', '--json')).out)).toEqual({ path: '/w', zxid })
    expect((await ask('rm', '/w')).out).toBe('/w\n')
  })

  test('take bytes from stdin and files, and text after --', async () => {
    const file = join(await temporaryFolder(), 'value')
    await writeFile(file, new Uint8Array([0, 0xff]))

    await askWith({ input: new Uint8Array([0xfe, 10]) }, 'create', '/in/put', '-', '--parents')
    expect(await read('/in/put')).toBe('\u00fe\n')
    await ask('set', '/in/put', '--file', file)
    expect(await read('/in/put')).toBe('\0\u00ff')
    await ask('set', '/in/put', '--', '-5')
    expect(await read('/in/put')).toBe('-5')
    expect((await ask('rm', '/in')).code).toBe(1)
    expect(JSON.parse((await ask('rm', '/in', '--recursive', '--json')).out)).toEqual({
      path: '/in',
    })
    expect(await read('/in')).toBe(undefined)
  })

  test('another version is refused with exit code 1, and wrong usage with 2', async () => {
    await ask('create', '/v', 'a')

    expect((await ask('set', '/v', 'b', '--version', '3')).code).toBe(1)
    expect((await ask('rm', '/v', '--version', '3')).code).toBe(1)
    expect((await ask('set', '/v', 'b', '--version', '0')).code).toBe(0)
    expect((await ask('set', '/v')).notes).toMatch(/^conclave: pass a value/)
    expect((await ask('set', '/v')).code).toBe(2)
    expect((await ask('set', 'v', 'x')).code).toBe(2)
    expect((await ask('rm', '/')).code).toBe(2)
    expect((await ask('set', '/v', 'x', '--verzion', '0')).notes).toContain(
      'did you mean --version?',
    )
  })

  test('after a slash at the end, the name of a sequential znode is only its number', async () => {
    await ask('create', '/numbered')

    expect((await ask('create', '/numbered/', '--sequential')).out).toBe('/numbered/0000000000\n')
    expect((await ask('create', '/numbered/one/')).out).toBe('/numbered/one\n')
  })

  test('refusals name the flags and commands that help', async () => {
    await ask('create', '/full/child', '--parents')
    const acl = [{ permissions: 'r', scheme: 'world', id: 'anyone' }]
    await shared().session.create('/closed', '', { acl })
    const refusals = [
      [
        ['create', '/none/child'],
        'the parent of /none/child does not exist; create it first, or add --parents',
      ],
      [['create', '/full'], '/full exists already; conclave set replaces its value'],
      [['rm', '/full'], '/full has children; --recursive deletes them, too'],
      [
        ['set', '/full', 'x', '--version', '7'],
        '/full has another version; conclave stat shows it',
      ],
      [['stat', '/none'], '/none does not exist'],
      [
        ['set', '/closed', 'x'],
        'this session may not do that to /closed; prove an identity with --auth-file, --jaas-file or --tls-cert',
      ],
    ] as const

    for (const [args, message] of refusals) {
      expect(await ask(...args)).toEqual({ code: 1, out: '', notes: `conclave: ${message}\n` })
    }
  })

  test('an ephemeral znode lives as long as the command', async () => {
    const ending = new AbortController()
    const created = askWith(
      { signal: ending.signal, onOutput: () => ending.abort() },
      ...['create', '/e-', 'x', '--ephemeral', '--sequential'],
    )
    const { code, out, notes } = await created

    expect([code, notes]).toEqual([0, 'the znode is there until this command ends\n'])
    expect(out).toMatch(/^\/e-\d{10}\n$/)
    expect(await read(out.trim())).toBe(undefined)
  })
})

describe('watch', () => {
  test('prints changes of a subtree, and in JSON their zxids', async () => {
    const { session } = shared()
    await session.create('/seen', 'x')
    // One after the other: watches of older servers report only the latest change.
    const change = async (out: string): Promise<void> => {
      const count = out.split('\n').length - 1
      if (count === 1) await session.create('/seen/a', 'y')
      if (count === 2) await session.delete('/seen/a')
    }
    const options = { onOutput: (out: string) => void change(out) }
    const flags = ['--recursive', '--initial', '--values', '--count', '3']
    const text = await askWith(options, 'watch', '/seen', ...flags)
    const json = await askWith(options, 'watch', '/seen', ...flags, '--json')

    expect(text.out).toBe('snapshot /seen  x\ncreated /seen/a  y\ndeleted /seen/a\n')
    expect(
      json.out
        .trimEnd()
        .split('\n')
        .map((line) => JSON.parse(line) as unknown),
    ).toEqual([
      { type: 'snapshot', path: '/seen', zxid: expect.any(String) as string, value: { text: 'x' } },
      {
        type: 'created',
        path: '/seen/a',
        zxid: expect.any(String) as string,
        value: { text: 'y' },
      },
      { type: 'deleted', path: '/seen/a', zxid: expect.any(String) as string },
    ])
  })

  test('runs a program for each change, with the value on stdin', async () => {
    const file = join(await temporaryFolder(), 'seen')
    await shared().session.create('/run', 'value')
    const script = `(echo "$CONCLAVE_EVENT $CONCLAVE_PATH"; cat) > ${file}; exit 3`
    const flags = ['--initial', '--count', '1', '--', 'sh', '-c', script]
    const { code, out, notes } = await ask('watch', '/run', ...flags)

    expect([code, out, notes]).toEqual([0, '', 'sh ended with 3: snapshot /run\n'])
    expect(await readFile(file, 'utf8')).toBe('snapshot /run\nvalue')
  })
})

describe('find and du', () => {
  test('find matches names and values', async () => {
    const { session } = shared()
    await session.create('/f/lock-1', 'host a', { parents: true })
    await session.create('/f/lock-2', 'host b')
    await session.create('/f/other', 'host b')

    expect((await ask('find', '/f', '--name', 'lock-?')).out).toBe('/f/lock-1\n/f/lock-2\n')
    expect((await ask('find', '/f', '--text', 't b')).out).toBe('/f/lock-2\n/f/other\n')
    const { out } = await ask('find', '/f', '--name', '*k*2', '--text', 'b', '--json')
    expect(JSON.parse(out)).toMatchObject({ path: '/f/lock-2', value: { text: 'host b' } })
  })

  test('du shows the biggest subtrees first', async () => {
    const { session } = shared()
    await session.create('/d/small', '1', { parents: true })
    await session.create('/d/big/deep/er', '12345', { parents: true })

    expect((await ask('du', '/d')).out).toBe(
      'BYTES  ZNODES  PATH\n    6       5  /d\n    5       3  /d/big\n    1       1  /d/small\n',
    )
    const { out } = await ask('du', '/d', '--top', '1', '--json')
    expect(JSON.parse(out)).toEqual({ path: '/d', bytes: 6, znodes: 5 })
  })
})

test('an endless file is refused as a value', async () => {
  const { code, notes } = await run(['create', '/endless', '--file', '/dev/zero'])

  expect([code, notes]).toEqual([2, expect.stringContaining('has more than 67108864 bytes')])
})
