/** Runs every tape of the folder: a shrunk run that once failed, and the story of its bug. */
import { readdirSync, readFileSync } from 'node:fs'
import { pageCodec } from '@conclave/storage'
import { describe, expect, test } from 'vitest'
import { parseTape, realMachine, simulate } from '../simulator/src/index.ts'

const folder = new URL('tapes/', import.meta.url)
const machine = realMachine(pageCodec)

const tapes = readdirSync(folder).map((file) => {
  return { file, ...parseTape(readFileSync(new URL(file, folder), 'utf8')) }
})

// This takes seconds on a busy machine.
describe('tapes', () => {
  test.each(tapes)('$file: $story', ({ story, scenario }) => {
    const { failure } = simulate(scenario, { machine })

    expect(story, 'a story tells the bug').toMatch(/^[A-Z]+\d*: .{20}/)
    expect(failure === null ? 'nothing' : `${failure.invariant}: ${failure.detail}`).toBe('nothing')
  })
})
