/** Configuration, secrets, certificates and `myid`, as editors save them. */
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { configurationOf, readJsonFile } from '../src/configuration/configuration.ts'
import { readFlags } from '../src/configuration/serve-flags.ts'
import { readZooCfg } from '../src/configuration/zoo-cfg.ts'
import { folderWith } from './temporary-folder.ts'

const mark = '\uFEFF'
const secret = 'correct-horse-battery-staple'
const utf16 = (text: string): Buffer => Buffer.from(mark + text, 'utf16le')

/** Saves the text in the ways of different editors. */
const saved: readonly (readonly [name: string, save: (text: string) => string | Buffer])[] = [
  ['UTF-8', (text) => text],
  ['UTF-8 with a byte order mark', (text) => mark + text],
  ['UTF-16', utf16],
  ['big-endian UTF-16', (text) => utf16(text).swap16()],
]

describe.each(saved)('in %s', (_name, save) => {
  test('a JSON file and the secret that it names are read', async () => {
    const json = JSON.stringify({ dir: 'données', secretFile: 'secret' })
    const folder = await folderWith({ 'peer.json': save(json), secret: save(secret) })
    const { options } = await readJsonFile(join(folder, 'peer.json'))

    expect(options.dir).toBe('données')
    expect(options.secret).toBe(secret)
  })

  test('zoo.cfg, its dynamic configuration, myid and certificates are read', async () => {
    const pem = '-----BEGIN PRIVATE KEY-----\nAA==\n-----END PRIVATE KEY-----\n'
    const lines = ['dataDir=.', 'clientPort=2181', 'dynamicConfigFile=dynamic']
    const tls = ['secureClientPort=0', 'ssl.clientAuth=none', 'ssl.keyStore.location=pem']
    const folder = await folderWith({
      'zoo.cfg': save([...lines, ...tls].join('\n')),
      dynamic: save('server.1=a:1:2\nserver.2=b:1:2'),
      myid: save('2\n'),
      pem: save(pem),
    })
    const { options } = await readZooCfg(join(folder, 'zoo.cfg'))

    expect(options).toMatchObject({ id: 2, ensemble: { length: 2 } })
    expect(options.zookeeper?.secure?.key).toBe(pem)
  })

  test('the files that flags name are read', async () => {
    const folder = await folderWith({ secret: save(secret), ca: save('authority') })
    const files = ['--secret-file', join(folder, 'secret'), '--tls-ca', join(folder, 'ca')]
    const { options } = await configurationOf(await readFlags(files))

    expect(options.tls?.ca).toBe('authority')
    expect(options.secret).toBe(secret)
  })
})

describe('a secret', () => {
  const read = async (text: string | Buffer) => {
    const folder = await folderWith({ secret: text })
    return (await readFlags(['--secret-file', join(folder, 'secret')])).options.secret
  }

  test.each([
    ['an empty line at its end', `${secret}\n\n`],
    ['a space at its end', `${secret} \r\n`],
    ['an empty line before it', `\n${secret}`],
  ])('is the same with %s', async (_name, text) => {
    expect(await read(text)).toBe(secret)
  })

  test('of several lines is the same with line breaks of Windows', async () => {
    expect(await read(`${secret}\r\n${secret}\r\n`)).toBe(`${secret}\n${secret}`)
  })

  test('that is too short is refused', async () => {
    await expect(read(' \n')).rejects.toThrow('has 0 characters, at least 16 are needed')
  })

  test.each([
    ['ISO-8859-1', Buffer.from(`${secret} été`, 'latin1')],
    ['UTF-16 that is cut short', utf16(secret).subarray(0, -1)],
    ['random bytes', Buffer.from('9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822c', 'hex')],
  ])('in %s is refused', async (_name, bytes) => {
    await expect(read(bytes)).rejects.toThrow('is not text in UTF-8: save it as UTF-8')
  })
})

test('a JSON file in another encoding is refused, and the error names the right one', async () => {
  const json = '{ "dir": "données" }'
  const wide = Buffer.from(json, 'utf16le')
  const folder = await folderWith({ 'a.json': Buffer.from(json, 'latin1'), 'b.json': wide })

  await expect(readJsonFile(join(folder, 'a.json'))).rejects.toThrow('a.json is not text in UTF-8')
  await expect(readJsonFile(join(folder, 'b.json'))).rejects.toThrow('b.json is not text in UTF-8')
})

test('the error of a JSON file does not quote its secret', async () => {
  const folder = await folderWith({ 'a.json': '{ "secret": hunter2 }' })

  await expect(readJsonFile(join(folder, 'a.json'))).rejects.toThrow(
    /a\.json:1: Unexpected token in JSON; fix the JSON$/,
  )
})

test.each([
  ['a word without quotes', '{\n  "id": 1,\n  "dir": data,\n  "port": 1\n}\n', 3],
  ['single quotes', '{\r\n  "dir": \'data\'\r\n}\r\n', 2],
  ['a last comma in a list', '{\n  "id": 1,\n\n  "a": [1,],\n  "b": x\n}', 4],
  ['a word that is cut short', '{\n  "a": tru\n}', 2],
  ['a comment', '// ours\n{}', 1],
  ['a missing comma', '{\n  "id": 1\n  "dir": "data"\n}', 3],
  ['a missing end', '{\n  "id": 1,\n  "dir":\n\n', 3],
])('the error of a JSON file with %s names its line', async (_, text, line) => {
  const folder = await folderWith({ 'a.json': text })

  await expect(readJsonFile(join(folder, 'a.json'))).rejects.toThrow(`a.json:${line}: `)
})

test('the name of a JSON file may end with .JSON', async () => {
  const folder = await folderWith({ 'PEER.JSON': '{ "id": 7 }' })
  const { options } = await configurationOf(
    await readFlags(['--config', join(folder, 'PEER.JSON')]),
  )

  expect(options.id).toBe(7)
})

test('a certificate may have comments in any encoding, but must be text', async () => {
  const pem = Buffer.from('friendlyName: clé\n-----BEGIN', 'latin1')
  const folder = await folderWith({ pem, der: Buffer.from([0x30, 0x82, 0x00, 0x10]) })
  const read = async (name: string) => (await readFlags(['--tls-ca', join(folder, name)])).tls?.()

  expect(await read('pem')).toEqual({ ca: 'friendlyName: cl\ufffd\n-----BEGIN' })
  await expect(read('der')).rejects.toThrow('or specify a readable PEM file')
})

test('a key store may have spaces between its parts, and its passphrase in a file', async () => {
  const part = (name: string): string => `-----BEGIN ${name}-----\r\nAA==\r\n-----END ${name}-----`
  const [key, cert] = [part('ENCRYPTED PRIVATE KEY'), part('CERTIFICATE')]
  const store = ['ssl.keyStore.location=pem', 'ssl.keyStore.passwordPath=passphrase']
  const lines = ['dataDir=.', 'secureClientPort=0', 'ssl.clientAuth=none', ...store]
  const folder = await folderWith({
    'zoo.cfg': [...lines, 'ssl.keyStore.password=old', 'secureClientPortAddress=::1'].join('\n'),
    pem: `${key}\r\n${cert} \r\n${cert}`,
    passphrase: `${mark}secret\r\n`,
  })
  const { options, notes } = await readZooCfg(join(folder, 'zoo.cfg'))

  expect(options.zookeeper?.secure).toMatchObject({
    key: `${key}\n`,
    cert: `${cert}\n${cert}\n`,
    passphrase: 'secret',
  })
  expect(notes).toEqual([])
})

test('only the first line of myid counts, and it must be a number', async () => {
  const files = { 'zoo.cfg': 'dataDir=.\nclientPort=1\nserver.1=a:1:2\nserver.2=b:1:2' }
  const named = await folderWith({ ...files, myid: '2 \r\nthe second server\r\n' })
  const odd = await folderWith({ ...files, myid: '0x2' })

  expect((await readZooCfg(join(named, 'zoo.cfg'))).options.id).toBe(2)
  await expect(readZooCfg(join(odd, 'zoo.cfg'))).rejects.toThrow('no server has the number 0x2')
})
