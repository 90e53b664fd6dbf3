/** How an error shows the value that a caller has given. */
import { expect, test } from 'vitest'
import { show } from '../src/show.ts'

test.each([
  ['the Date 2030-05-01T09:00:00.000Z', new Date('2030-05-01T09:00Z')],
  ['an invalid Date', new Date(NaN)],
  ['an object of the class Promise', Promise.resolve()],
  ['an object of the class Map', new Map([['password', 'hunter2']])],
  ['{}', {}],
])('a value without fields is shown as %s', (text, value) => {
  expect(show(value)).toBe(text)
})
