import { expect, test } from 'vitest'
import type { JobBatch } from '../../src/queue/format/job-batch.ts'
import { storedError } from '../../src/queue/life/stored-error.ts'
import { ErrorGroups } from '../../src/queue/reading/error-groups.ts'

function groupCountOf(...thrown: readonly Error[]): number {
  const groups = new ErrorGroups(0)
  const jobs = thrown.map((one, at) => ({ at, size: 1, state: 'failed', error: storedError(one) }))
  groups.add({ name: 'batch', createdMs: 0, jobs } as unknown as JobBatch)
  return groups.largest().length
}

test.each([
  ['order 404 is missing', 'order 1042 is missing', 1],
  ['550 no mailbox <ada@example.com>', '550 no mailbox <bob@example.org>', 1],
  [
    'no user 3f2b8c1e-aaaa-4bbb-8ccc-0123456789ab',
    'no user f0e1d2c3-1111-4222-8333-ba9876543210',
    1,
  ],
  ['connect to 10.0.0.7:5432', 'connect to 10.0.0.19:5432', 1],
  ['Request failed with status code 500', 'Request failed with status code 404', 2],
  ['HTTP 503.', 'HTTP 401.', 2],
  ['421 try again', '550 try again', 2],
  ['{"id":1,"error":"expired"}', '{"id":2,"error":"declined"}', 2],
])('the messages %s and %s make %i groups', (one, other, count) => {
  expect(groupCountOf(new Error(one), new Error(other))).toBe(count)
})

test('the class, the code and the cause of an error tell it apart', () => {
  const failed = (code: string): Error =>
    new Error('fetch failed', { cause: Object.assign(new Error('connect'), { code }) })
  const plain = [new Error('fetch failed'), new TypeError('fetch failed')]

  expect(groupCountOf(...plain, failed('ENOTFOUND'), failed('EPIPE'), failed('EPIPE'))).toBe(4)
})

test("a stack trace is stored without Node's frames, Conclave's frames and long paths", () => {
  const stack = [
    'Error: two\nlines',
    '    at Smtp.send (/home/ada/shop/node_modules/.pnpm/m@1/node_modules/mailer/lib/smtp.js:7:19)',
    '    at process.processTicksAndRejections (node:internal/process/task_queues:105:5)',
    '    at async file:///home/ada/shop/src/mails.js:12:5',
    '    at run (C:\\shop\\src\\jobs.js:1:2)',
    '    at JobCall.begin (/home/ada/shop/node_modules/conclave/dist/index.cjs:9:9)',
    ...Array.from({ length: 50 }, () => '    at deep (/shop/src/deep.js:1:1)'),
  ].join('\n')

  const stored = storedError({ message: 'two\nlines', stack }).stack ?? ''

  expect(stored.split('\n').slice(0, 4)).toEqual([
    'at Smtp.send (mailer/lib/smtp.js:7:19)',
    'at async src/mails.js:12:5',
    'at run (src/jobs.js:1:2)',
    'at deep (src/deep.js:1:1)',
  ])
  expect(stored.length).toBeLessThanOrEqual(320)
  expect(storedError('only text')).toEqual({ name: 'Error', message: 'only text' })
})
