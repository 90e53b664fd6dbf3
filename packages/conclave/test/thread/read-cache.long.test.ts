/** The cache of reads in the application's thread. */
import type { ReadResult, Stat } from '@conclave/core'
import { makeZxid } from '@conclave/core/internal'
import { beforeEach, describe, expect, test } from 'vitest'
import { ReadCache } from '../../src/thread/app-side/read-cache.ts'

const stat = { version: 3, mzxid: makeZxid(1, 2), numChildren: 2 } as Stat
const znodeOf = (text: string): ReadResult => ({ data: new TextEncoder().encode(text), stat })

describe('ReadCache', () => {
  let versions: Map<string, number>
  let answers: ReadCache
  const versionOf = (path: string): number => versions.get(path) ?? 0

  beforeEach(() => {
    versions = new Map()
    answers = new ReadCache({ versionOf })
  })

  test('an answer is reused until the znode changes', () => {
    answers.keep({ type: 'get', path: '/a' }, 0, znodeOf('one'))
    expect(answers.answerTo({ type: 'get', path: '/a' })?.value).toEqual(znodeOf('one'))
    expect(answers.znode('/a')).toEqual(znodeOf('one'))

    versions.set('/a', 1)
    expect(answers.answerTo({ type: 'get', path: '/a' })).toBeUndefined()
    expect(answers.znode('/a')).toBeUndefined()
  })

  test('an answer is not kept if the znode has changed since the request', () => {
    versions.set('/a', 1)
    answers.keep({ type: 'get', path: '/a' }, 0, znodeOf('old'))

    expect(answers.znode('/a')).toBeUndefined()
  })

  test('a missing znode is remembered, but the peer creates the error of `get`', () => {
    answers.keep({ type: 'find', path: '/a' }, 0, undefined)

    expect(answers.answerTo({ type: 'find', path: '/a' })).toEqual({ value: undefined })
    expect(answers.answerTo({ type: 'exists', path: '/a' })).toEqual({ value: undefined })
    expect(answers.answerTo({ type: 'get', path: '/a' })).toBeUndefined()
    expect(answers.answerTo({ type: 'children', path: '/a' })).toBeUndefined()
  })

  test('an answer serves other requests about the same znode', () => {
    answers.keep({ type: 'find', path: '/a' }, 0, znodeOf('one'))
    expect(answers.answerTo({ type: 'exists', path: '/a' })).toEqual({ value: stat })

    answers.keep({ type: 'children', path: '/a' }, 0, ['x', 'y'])
    expect(answers.answerTo({ type: 'children', path: '/a' })).toEqual({ value: ['x', 'y'] })
    expect(answers.znode('/a')).toEqual(znodeOf('one'))
  })

  test('callers get copies that they may change', () => {
    const given = znodeOf('one')
    answers.keep({ type: 'get', path: '/a' }, 0, given)
    given.data.fill(0)
    answers.answerTo({ type: 'get', path: '/a' })?.value.data.fill(0)
    expect(answers.znode('/a')).toEqual(znodeOf('one'))

    const names = ['x']
    answers.keep({ type: 'children', path: '/a' }, 0, names)
    names.push('y')
    answers.answerTo({ type: 'children', path: '/a' })?.value.push('z')
    expect(answers.answerTo({ type: 'children', path: '/a' })).toEqual({ value: ['x'] })
  })

  test('the cache has at most 4,096 znodes and 4 MiB, and drops the oldest first', () => {
    for (let count = 0; count < 5_000; count += 1) {
      answers.keep({ type: 'exists', path: `/${String(count)}` }, 0, stat)
    }
    expect(answers.answerTo({ type: 'exists', path: '/903' })).toBeUndefined()
    expect(answers.answerTo({ type: 'exists', path: '/1200' })).toBeDefined()

    const data = new Uint8Array(1_024 * 1_024)
    for (const path of ['/a', '/b', '/c', '/d', '/e']) {
      answers.keep({ type: 'get', path }, 0, { data, stat })
    }
    expect(answers.znode('/a')).toBeUndefined()
    expect(answers.znode('/c')).toBeDefined()
    expect(answers.answerTo({ type: 'exists', path: '/4999' })).toBeUndefined()
  })

  test('an answer that several callers receive counts once', () => {
    answers.keep({ type: 'exists', path: '/other' }, 0, stat)
    const data = new Uint8Array(1_024 * 1_024)
    for (let caller = 0; caller < 10; caller += 1) {
      answers.keep({ type: 'get', path: '/a' }, 0, { data, stat })
    }

    expect(answers.znode('/a')).toBeDefined()
    expect(answers.answerTo({ type: 'exists', path: '/other' })).toBeDefined()
  })

  test('an answer that is too large is not kept', () => {
    const data = new Uint8Array(1_024 * 1_024 + 1)
    answers.keep({ type: 'get', path: '/large' }, 0, { data, stat })
    const names = Array.from({ length: 50_000 }, (_, index) => String(index))
    answers.keep({ type: 'children', path: '/large' }, 0, names)

    expect(answers.znode('/large')).toBeUndefined()
    expect(answers.answerTo({ type: 'children', path: '/large' })).toBeUndefined()
  })

  test('answers about several znodes are not kept', () => {
    answers.keep({ type: 'ephemerals', path: '/a' }, 0, ['/a/b'])

    expect(answers.answerTo({ type: 'ephemerals', path: '/a' })).toBeUndefined()
  })
})
