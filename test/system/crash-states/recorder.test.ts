import { expect, test } from 'vitest'
import { Recorder } from './recorder.ts'
import { parseReport } from './strace.ts'

const quoted = (text: string): string =>
  `"${Buffer.from(text).toString('hex').replace(/../g, '\\x$&')}"`

/** Returns the files that are written in a report of the threads 1 and 2. */
function writtenIn(lines: readonly string[]): unknown[] {
  const recorder = new Recorder('/disk', '/facts')
  recorder.take(parseReport(['1 clone(flags=CLONE_THREAD) = 2', ...lines].join('\n')))
  const { operations, paths } = recorder.recording('test')
  return operations.flatMap((one) => (one.type === 'write' ? [paths.get(one.inode)] : []))
}

const closing = [
  `1 openat(AT_FDCWD, ${quoted('/disk/old')}, O_WRONLY|O_CREAT, 0600) = 30`,
  '1 close(30 <unfinished ...>',
]
const closed = '1 <... close resumed>) = 0'
const write = `2 write(30, ${quoted('page')}, 4) = 4`

test('records the writes to a file that reuses a descriptor before its close() has returned', () => {
  const open = `2 openat(AT_FDCWD, ${quoted('/disk/new')}, O_WRONLY|O_CREAT, 0600) = 30`
  expect(writtenIn([...closing, open, closed, write])).toEqual(['/new'])
})

test('ignores the writes to a pipe that reuses a descriptor before its close() has returned', () => {
  expect(writtenIn([...closing, write, closed])).toEqual([])
})
