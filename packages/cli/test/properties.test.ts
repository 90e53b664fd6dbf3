/** The syntax of `zoo.cfg`: it means what it means to Java. */
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { Properties } from '../src/configuration/properties.ts'
import { readZooCfg } from '../src/configuration/zoo-cfg.ts'
import { folderWith } from './temporary-folder.ts'

async function read(text: string | Buffer): Promise<Properties> {
  return Properties.read(join(await folderWith({ 'zoo.cfg': text }), 'zoo.cfg'))
}

describe('a properties file', () => {
  test.each([
    ['key=value', '/data'],
    ['a space as separator', '/data', 'dataDir /data'],
    ['a tab as separator', '/data', 'dataDir\t/data'],
    ['a colon as separator', '/data', 'dataDir: /data'],
    ['spaces around the separator', '/data', '  dataDir \t = /data  '],
    ['a second separator', '=/data', 'dataDir : =/data'],
    ['spaces in the value', '/my data', 'dataDir /my data'],
    ['a continued line', '/data/a', 'dataDir=/data/\\\n    a'],
    ['a line that is continued twice', '/data/a#b', 'dataDir=\\\r\n  /data/\\\r\n  a\\\r\n  #b'],
    ['a backslash at the end of the file', '/data', 'dataDir=/data\\'],
    ['a backslash before a comment', 'C:\\', 'dataDir=C:\\\n  # a comment'],
    ['an escaped backslash at the end', 'C:\\', 'dataDir=C:\\\\\ntickTime=1'],
    ['escaped separators', '/d:d=d d', 'dataDir=/d\\:d\\=d\\ d'],
    ['an escaped letter in the key', '/data', 'data\\u0044ir=/data'],
    ['an escaped letter in the value', '/é', 'dataDir=/\\u00e9'],
    ['a backslash before letters', 'C:\\users\\temp', 'dataDir=C:\\users\\temp'],
    ['a network path', '\\\\server\\data', 'dataDir=\\\\server\\data'],
    ['an escaped network path', '\\\\server\\data', 'dataDir=\\\\\\\\server\\\\data'],
    ['an escaped backslash before a u', '/\\u00e9', 'dataDir=/\\\\u00e9'],
    ['a comment after !', '/data', '! dataDir=/a\\\ndataDir=/data\n  !dataDir=/b'],
    ['a comment after #', '/data', '# dataDir=/a\\\ndataDir=/data\n  #dataDir=/b'],
    ['the key twice', '/data', 'dataDir=/a\ndataDir=/data'],
    ['line breaks of old Macs', '/data', 'tickTime=1\rdataDir=/data\r'],
  ])('with %s', async (_name, value, text = 'dataDir=/data') => {
    expect((await read(text)).text('dataDir')).toBe(value)
  })

  test('may have comments in ISO-8859-1, but a value in it is refused', async () => {
    const latin1 = await read(Buffer.from('# données\nclientPort=1\ndataDir=/é', 'latin1'))

    expect(latin1.text('clientPort')).toBe('1')
    expect(() => latin1.text('dataDir')).toThrow(
      ':3: dataDir is not text in UTF-8: save it as UTF-8',
    )
    expect((await read('dataDir=/é')).text('dataDir')).toBe('/é')
  })

  test('names the first line of a continued setting in errors', async () => {
    const cfg = await read('# a\n\ntickTime=\\\n  2s\nsyncLimit=x')

    expect(() => cfg.integer('tickTime', 1)).toThrow(
      'zoo.cfg:3: tickTime is 2s: expected an integer',
    )
    expect(() => cfg.integer('syncLimit', 1)).toThrow('zoo.cfg:5: syncLimit is x')
  })

  test('with an empty number or flag has the default', async () => {
    const cfg = await read('tickTime=\nsslQuorum')

    expect(cfg.integer('tickTime', 1)).toBeUndefined()
    expect(cfg.flag('sslQuorum')).toBeUndefined()
    expect(cfg.warnings[0]).toMatch(/:1: tickTime is empty: the default counts$/)
  })
})

describe('a warning names the line of', () => {
  const notesFor = async (line: string | Buffer): Promise<readonly string[]> => {
    const text = Buffer.concat([
      Buffer.from('clientPort=1\n'),
      Buffer.from(line),
      Buffer.from('\nclientPortAddress=::1'),
    ])
    const { notes } = await readZooCfg(join(await folderWith({ 'zoo.cfg': text }), 'zoo.cfg'))
    return notes.map((note) => note.replace(/^.*zoo\.cfg/, ''))
  }

  test('a path with single backslashes', async () => {
    expect(await notesFor('dataDir=C:\\data')).toEqual([
      ':2: dataDir has a backslash, which ZooKeeper drops: write two, which both understand',
    ])
    expect(await notesFor('dataDir=C\\:\\\\data')).toEqual([])
  })

  test('a path with a backslash at its end, which does not continue before another setting', async () => {
    const path = join(await folderWith({}), 'data\\')
    const text = `dataDir=${path}\ntickTime=400\nclientPort=1\nclientPortAddress=::1`
    const folder = await folderWith({ 'zoo.cfg': text })
    const { options, notes } = await readZooCfg(join(folder, 'zoo.cfg'))

    expect(options.dir).toBe(join(path, 'conclave'))
    expect(options.zookeeper?.minSessionTimeoutMs).toBe(800)
    expect(notes).toEqual([
      expect.stringMatching(/:1: dataDir has a backslash, which ZooKeeper drops: write two/),
    ])
  })

  test('quotation marks, and a comment after a value: both are part of the value', async () => {
    expect(await notesFor('dataDir="data"')).toEqual([
      ':2: dataDir has quotation marks, which are part of it: remove them',
    ])
    expect(await notesFor('dataDir=data # the data')).toEqual([
      ':2: dataDir has a #, which is part of it: write a comment on its own line',
    ])
    expect(await notesFor('dataDir=data#1')).toEqual([])
  })

  test('the error for an invalid value includes the warning, because it names the cause', async () => {
    await expect(notesFor('tickTime=2000 # ms\ndataDir=.')).rejects.toThrow(
      /:2: tickTime is 2000 # ms: expected an integer .*; the value has a #, .*: write a comment on its own line$/,
    )
    await expect(notesFor('dataDir="data"\nserver.1=a:1:2\nserver.2=b:1:2')).rejects.toThrow(
      /:2: dataDir is "data": .*myid cannot be read: .*; the value has quotation marks, .*: remove them$/,
    )
  })

  test('a letter in UTF-8, which ZooKeeper reads as two others', async () => {
    expect(await notesFor('dataDir=é')).toEqual([
      ':2: dataDir is read as UTF-8, but ZooKeeper reads ISO-8859-1: write \\u00e9 for é, which both understand',
    ])
  })
})
